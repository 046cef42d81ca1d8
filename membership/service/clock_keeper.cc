#include "troupe/membership/service/clock_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/map/limits.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr char kClockRecord[] = "clock";
// In a larger cluster, only this many clocks count, so that each node's cost stays the same.
constexpr size_t kClockWitnessesMax = 15;
// How often the clocks are read within one patience. By default, that is every 5 s.
constexpr int kClockReadingsPerPatience = 6;
// A slower answer is dropped, because its uncertainty would be too large for kClocksAgreeWithin.
constexpr absl::Duration kClockAnswerLimit = absl::Seconds(5);
// The loops are not woken for a smaller change of the time.
constexpr absl::Duration kClockChangeMin = absl::Milliseconds(100);
// The record may be this old, which is little compared with kUnconfirmedJumpMax.
constexpr absl::Duration kStoreClockEvery = absl::Hours(1);
constexpr absl::Duration kStoreClockAgainAfter = absl::Minutes(1);  // After a failure.
constexpr absl::Duration kLogClockEvery = absl::Seconds(10);        // At most.

// All nodes with the same map choose the same witnesses. The voters are among them, because a node
// that can join can reach most voters.
std::vector<ClockWitness> ClockWitnessesOf(const ClusterState& map) {
  std::vector<ClockWitness> out;
  for (const bool voters : {true, false}) {
    for (const NodeEntry& node : map.nodes) {
      if (out.size() == kClockWitnessesMax) break;
      const bool votes = std::ranges::count(map.voters, node.name, &VoterId::node) > 0;
      if (node.state != NodeState::kLeft && votes == voters)
        out.push_back({node.name, votes, node.state == NodeState::kDown});
    }
  }
  return out;
}

ClockReading ReadClockAnswer(control::ClockAnswer::Reader in, absl::Time sent, absl::Time now) {
  const auto offset = [now](int64_t micros) { return absl::FromUnixMicros(micros) - now; };
  ClockReading out{.own = offset(in.getOwn()), .round_trip = now - sent};
  if (in.getHasTime()) {
    out.time = offset(in.getTime());
    out.agreed = in.getAgreed();
  }
  if (in.getHasTrusted()) {
    out.trusted = offset(in.getTrusted());
    out.held = in.getHeld();
  }
  return out;
}

}  // namespace

ClockKeeper::ClockKeeper(Self& self, ControlLinks& links, MapStore& maps,
                         Membership::Watcher& watcher)
    : self_(self),
      links_(links),
      maps_(maps),
      watcher_(watcher),
      agreement_(self.name(), self.options.clock_patience, 2 * self.options.times.connect),
      tasks_(self.log(), "membership task failed") {}

// ---- The disk

// A node that cannot read the record still starts, because only one of its checks needs it.
void ClockKeeper::Load() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr || !compares()) return;
  const auto record = directory->Read(kClockRecord);
  if (record.ok() && !record->has_value()) return;
  const absl::StatusOr<StoredClock> stored =
      record.ok() ? codec::Decode<control::ClockRecord, StoredClock>(**record, kValueBytesMax)
                  : record.status();
  if (stored.ok()) {
    const absl::Time trusted = absl::FromUnixSeconds(stored->trusted);
    return agreement_.Restore(trusted - self_.Now(), stored->held);
  }
  self_.log().Warning(
      "the record \"clock\" is unreadable, so this start does not check the clock "
      "against the time of the last run",
      {{"error", absl::StatusCodeToString(stored.status().code())}});
}

kj::Promise<absl::Status> ClockKeeper::Store() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return absl::OkStatus();
  const absl::Time time = self_.Now() + *agreement_.mine().trusted;
  const StoredClock stored{absl::ToUnixSeconds(time), agreement_.mine().held};
  storing_ = true;
  return directory->Write(kClockRecord, codec::Encode<control::ClockRecord>(stored))
      .then(
          [this, time, held = stored.held] {
            storing_ = false;
            stored_time_ = time;
            stored_held_ = held;
            return absl::OkStatus();
          },
          [this](kj::Exception&& e) {  // The node reports a failing disk in other places.
            storing_ = false;
            store_not_before_ = self_.Now() + kStoreClockAgainAfter;
            return absl::InternalError(Words(e));
          });
}

// ---- The other nodes

void ClockKeeper::OnNewMap() {
  if (!compares()) return;
  agreement_.SetWitnesses(ClockWitnessesOf(*maps_.map()));
  Ask(Whom::kUnheard);
  Decide();
}

void ClockKeeper::EverySecond() {
  if (!compares()) return;
  const bool has_jumped = absl::AbsDuration(OwnClock() - own_when_asked_) >= kClockJump;
  if (self_.Now() >= ask_at_ || has_jumped || !agreement_.has_time()) {
    ask_at_ = self_.Now() + self_.options.clock_patience / kClockReadingsPerPatience;
    own_when_asked_ = OwnClock();
    Ask(Whom::kAll);
  }
  Decide();
}

void ClockKeeper::Ask(Whom whom) {
  for (const ClockWitness& witness : agreement_.witnesses()) {
    const std::string& node = witness.name;
    if (node == self_.name() || (whom == Whom::kUnheard && agreement_.HasReadingOf(node))) continue;
    if (links_.PeerOf(node) == nullptr) {
      agreement_.OnNoReading(node);
      continue;
    }
    if (!asked_.insert(node).second) continue;
    const absl::Time sent = self_.Now();
    auto request = links_.To(node).clockRequest();
    tasks_.add(links_.Call(node, request, kClockAnswerLimit)
                   .then(
                       [this, node, sent](auto&& in) {
                         // If this process was paused, the answer may be handled after the time
                         // limit.
                         const ClockReading reading = ReadClockAnswer(in, sent, self_.Now());
                         if (reading.round_trip <= kClockAnswerLimit)
                           agreement_.OnReading(node, reading);
                       },
                       [this, node](kj::Exception&&) { agreement_.OnNoReading(node); })
                   .then([this, node] {
                     asked_.erase(node);
                     Decide();
                   }));
  }
}

void ClockKeeper::Answer(control::ClockAnswer::Builder out) const {
  const ClockReading& mine = agreement_.mine();
  const absl::Time now = self_.Now();
  out.setOwn(absl::ToUnixMicros(self_.host.clock().WallNow()));
  out.setHasTime(mine.time.has_value());
  if (mine.time) out.setTime(absl::ToUnixMicros(now + *mine.time));
  out.setAgreed(mine.agreed);
  out.setHasTrusted(mine.trusted.has_value());
  if (mine.trusted) out.setTrusted(absl::ToUnixMicros(now + *mine.trusted));
  out.setHeld(mine.held);
}

// ---- The result

void ClockKeeper::Decide() {
  agreement_.Step(self_.Now(), OwnClock());
  LogTrouble();
  if (!agreement_.has_time()) return;
  Publish();
  if (awaiting_.get() != nullptr) std::exchange(awaiting_, {})->fulfill();
  const ClockReading& mine = agreement_.mine();
  const absl::Duration moved = absl::AbsDuration(self_.Now() + *mine.trusted - stored_time_);
  const bool outdated = mine.held != stored_held_ || moved > kStoreClockEvery;
  // Only a node that has joined writes the record, because only then is the directory surely its
  // own.
  if (outdated && self_.boot != 0 && !storing_ && self_.Now() >= store_not_before_)
    tasks_.add(Store().ignoreResult());
}

void ClockKeeper::Publish() {
  ClusterClock& clock = ClusterClock::Of(self_.host);
  const ClockSetting before = clock.setting(), next = agreement_.setting();
  const absl::Duration step = before.offset ? *next.offset - *before.offset : absl::Duration();
  if (before.offset && absl::AbsDuration(step) < kClockChangeMin && before.is_own == next.is_own &&
      before.before_jump == next.before_jump && before.will_jump == next.will_jump)
    return;
  if (absl::AbsDuration(step) > kClocksAgreeWithin) {
    self_.log().Warning("the cluster's time follows a jump of the clocks",
                        {{"seconds", absl::ToInt64Seconds(step)}});
  }
  clock.Set(next);
  watcher_.OnClock();
}

void ClockKeeper::LogTrouble() {
  if (self_.Now() < log_not_before_) return;
  std::string trouble = Trouble();
  if (awaiting_.get() != nullptr && !agreement_.has_time())
    trouble = "it serves no calls until it has read the clocks of most voters";
  if (trouble == logged_) return;
  if (trouble.empty()) {
    self_.log().Info("the clock is in order again");
  } else {
    self_.log().Warning("trouble with the clock of this node", {{"what", trouble}});
  }
  logged_ = std::move(trouble);
  log_not_before_ = self_.Now() + kLogClockEvery;
}

kj::Promise<void> ClockKeeper::AwaitTime() {
  if (!compares()) return kj::READY_NOW;
  Decide();
  if (agreement_.has_time()) return kj::READY_NOW;
  auto known = kj::newPromiseAndFulfiller<void>();
  awaiting_ = kj::mv(known.fulfiller);
  log_not_before_ = self_.Now() + kLogClockEvery;  // A short wait is usual.
  return kj::mv(known.promise);
}

kj::Promise<OperatorReply> ClockKeeper::Confirm() {
  if (!agreement_.Confirm()) {
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("node ", self_.name(), " does not hold expiry: there is nothing to confirm")));
  }
  self_.log().Warning("an operator confirms the clock, so actors expire again");
  Publish();
  return Store().then([this](absl::Status&& stored) {
    if (stored.ok()) return OperatorReply{absl::OkStatus(), {}, maps_.version(), 0};
    return Refusal(absl::InternalError(absl::StrCat(
        "the clock is confirmed, but a restart may hold expiry again, because the data directory "
        "cannot be written: ",
        stored.message())));
  });
}

}  // namespace troupe
