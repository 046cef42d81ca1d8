// Node::Impl: the orderly shutdown of a node (docs/protocol.md P2.13).
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/membership/map/placement.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kDrainAskLimit = absl::Seconds(2);
// A drain that takes longer may end by SIGKILL, and the computer may then be switched off. Docker
// waits 10 s by default.
constexpr auto kFlushAfter = 5 * kj::SECONDS;
constexpr absl::Duration kMovePoll = absl::Milliseconds(20);

// How many shards a draining node still has to hand over. `movable` counts the shards whose primary
// is on this node and could move to another one. `last` counts the shards of which this node has
// the last copy. Both are 0 if the cluster has no other node.
struct StillHeld {
  size_t movable = 0;
  size_t last = 0;
};

StillHeld FindStillHeld(const Membership& membership, Boot boot) {
  StillHeld held;
  if (membership.IsAlone()) return held;
  const SharedMap map = membership.map();
  const Copies copies(*map);
  for (const ShardEntry& entry : map->shards) {
    held.last += IsLastCopy(entry, copies, boot);
    held.movable += entry.primary == boot &&
                    std::any_of(entry.isr.begin(), entry.isr.end(),
                                [&](CopyId copy) { return copy != boot && copies.IsUp(copy); });
  }
  return held;
}

}  // namespace

// Waits until other nodes have taken over the shards of this node. After the deadline, continues to
// wait only if shards would be lost without this node.
kj::Promise<void> Node::Impl::WaitUntilMoved(absl::Time deadline) {
  auto& host = machine_.control();
  const StillHeld held = FindStillHeld(*membership_, boot_);
  const bool late = host.clock().Now() > deadline;
  if (late && held.last > 0) {
    membership_->SayStays(
        absl::StrCat("no other node has a copy yet of ", held.last, " of its shards"));
  } else if (late && held.movable > 0) {
    host.log().Warning("asking to leave before all shards are handed over",
                       {{"left", held.movable}});
    return kj::READY_NOW;
  } else if (held.last + held.movable == 0) {
    return kj::READY_NOW;
  }
  mover_.MoveNow();
  return host.timer().afterDelay(ToKj(kMovePoll)).then([this, deadline] {
    return WaitUntilMoved(deadline);
  });
}

// A request to register cannot be taken back, and others may need this node's vote in order to end.
// So a process that is joining tries to finish that first.
kj::Promise<void> Node::Impl::Drain(absl::Duration limit, absl::Duration waited) {
  draining_ = true;
  auto& host = machine_.control();
  if (boot_ == 0 && membership_->map() && waited < kDrainAskLimit) {
    return host.timer().afterDelay(ToKj(kMovePoll)).then([this, limit, waited] {
      return Drain(limit, waited + kMovePoll);
    });
  }
  if (boot_ == 0 || !membership_->map()) {
    if (redo_log_ != nullptr) redo_log_->Close();  // A killed process has not flushed it.
    return kj::READY_NOW;
  }
  host.log().Info("draining", {{"shards", primaries()}});
  if (redo_log_ != nullptr)
    tasks_->add(host.timer().afterDelay(kFlushAfter).then([this] { redo_log_->KeepFlushed(); }));
  const absl::Time deadline = host.clock().Now() + limit;
  return membership_
      ->Submit(troupe::Drain{options_.membership.node, boot_}, std::min(limit, kDrainAskLimit))
      .catch_([&host](kj::Exception&& e) {
        host.log().Info("drain is not recorded yet", {{"reason", Words(e)}});
      })
      .then([this, deadline] { return WaitUntilMoved(deadline); })
      .then([this, &host, deadline]() -> kj::Promise<void> {
        kj::Vector<kj::Promise<void>> drains;
        for (const auto& extension : extensions_) drains.add(extension->Drain());
        return kj::joinPromises(drains.releaseAsArray())
            .exclusiveJoin(host.timer().afterDelay(ToKj(deadline - host.clock().Now())));
      })
      .then([this, &host, deadline] {
        return membership_->Leave(std::max(deadline - host.clock().Now(), absl::ZeroDuration()));
      })
      .then([this, &host] {
        workers_.Stop();
        if (redo_log_ != nullptr) redo_log_->Close();
        host.log().Info("left the cluster");
      });
}

}  // namespace troupe
