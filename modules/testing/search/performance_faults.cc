// Performance: the faults. Only one strikes the nodes at a time, so no answered call may be lost.
#include "absl/strings/str_cat.h"
#include "troupe/testing/search/performance.h"
#include "troupe/testing/search/real_clock.h"
#include "troupe/testing/watched_actor.h"

namespace troupe::testing {

bool Performance::IsWhole() { return !disturbed_ && cluster().stable(); }

void Performance::Strike(const Step& step) {
  using enum Step::Kind;
  Random random(step.seed);
  ShiftRealClockOfActors(absl::Seconds(1));
  if (step.kind == kDeactivate) return DeactivateAll();
  if (step.kind == kJump)
    return Jump(script_.options.jump / (1 << random.Below(1 + random.Below(12))));
  if (step.kind == kHurry) {
    next_limit_ = absl::Milliseconds(100);
    return Show("* the next action has deadlines of " + absl::FormatDuration(next_limit_));
  }
  Await([this] { return IsWhole(); });
  const std::vector<std::string> nodes = cluster().names();
  const bool aimed = probe_.last_called.type != 0 && random.Chance(0.8);
  const std::string node =
      aimed ? cluster().PrimaryOf(probe_.last_called) : nodes[random.Below(nodes.size())];
  if (!cluster().has(node)) return;
  if (step.kind == kKill) {
    Kill(node, random);
  } else if (step.kind == kKillInCall) {
    kill_in_call_ = random;
  } else if (step.kind == kCut) {
    cluster().Isolate(node);
    Disturb("node " + node + " is cut off", absl::Milliseconds(random.Below(1500)),
            [this] { cluster().Heal(); });
  } else if (step.kind == kLoseAnswers) {
    Show("* the clients lose their connections to node " + node);
    for (const auto& client : cluster().client_names())
      cluster().world().ResetConnections(client, node);
  } else if (step.kind == kMove) {
    cluster().Leave(node);
    Disturb("node " + node + " hands its actors over, and restarts", absl::ZeroDuration(),
            [this, node] { cluster().Restart(node); });
  } else {
    for (const auto& name : nodes) cluster().PowerOff(name, SimDiskAfter::kKeep);
    Disturb("all nodes lose power", absl::Milliseconds(100), [this, nodes] {
      for (const auto& name : nodes) cluster().Restart(name);
    });
  }
}

// Lets the faults strike that have waited for a call.
void Performance::OnWait(const ActorId* callee) {
  constexpr absl::Duration kSlow = absl::Milliseconds(400);
  if (over_) return;
  const UserCode code = UserCode::Current();
  if (callee != nullptr && slowed_ == (code ? Slowed::kOfActor : Slowed::kOfClient)) {
    slowed_.reset();
    Show("* " + watch_.NameOf(*callee) + " is slow");
    watch_.faults.Add(*callee, "", {.kind = CallFault::Kind::kWaits, .after = kSlow});
    retry_by_ = std::max(retry_by_, Now() + kSlow + kSlow / 4);
  }
  if (!code || !kill_in_call_) return;
  Random random = *std::exchange(kill_in_call_, std::nullopt);
  const absl::Duration delay = absl::Microseconds(random.Below(8000));
  watch_.after(delay,
               [this, actor = ActorId{code.owner().type, code.owner().key}, random]() mutable {
                 if (IsWhole()) Kill(cluster().PrimaryOf(actor), random);
               });
}

void Performance::Kill(const std::string& node, Random& random) {
  if (!cluster().has(node)) return;
  cluster().Kill(node, SimDiskAfter::kKeep);
  Disturb("node " + node + " is killed, and restarts", absl::Milliseconds(random.Below(400)),
          [this, node] { cluster().Restart(node); });
}

// Calls `mend` after `time`, or later if a node is still leaving then.
void Performance::Disturb(const std::string& what, absl::Duration time,
                          std::function<void()> mend) {
  if (!std::exchange(disturbed_, true)) Show("* " + what);
  watch_.after(time, [this, what, mend] {
    for (const auto& node : cluster().names()) {
      if (cluster().leaving(node)) return Disturb(what, absl::Milliseconds(20), mend);
    }
    disturbed_ = false;
    mend();
  });
}

void Performance::DeactivateAll() {
  Show("* all actors are deactivated");
  std::vector objects(watch_.objects.begin(), watch_.objects.end());
  std::ranges::sort(objects, {}, &WatchedActor::number);
  for (WatchedActor* object : objects) {
    if (!object->pooled()) object->Leave();
  }
}

void Performance::Jump(absl::Duration time) {
  if (time > absl::ZeroDuration()) Show("* the wall clocks jump by " + absl::FormatDuration(time));
  harness_.wall_ahead_ += time;
  ShiftRealClockOfActors(time);
  for (const auto& machines : {cluster().options().nodes, cluster().client_names()}) {
    for (const auto& name : machines) cluster().world().SetWallClock(name, harness_.wall_ahead_);
  }
}

}  // namespace troupe::testing
