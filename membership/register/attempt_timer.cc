#include "troupe/membership/register/attempt_timer.h"

#include <algorithm>

namespace troupe {
namespace {

// A measured response time of the voters is forgotten after this time.
constexpr absl::Duration kMeasurementLasts = absl::Seconds(5);
// How many timed-out ballots are remembered: more than can time out within `attempt_max`.
constexpr size_t kGivenUpMax = 32;

}  // namespace

absl::Duration AttemptTimer::Allowance(absl::Time now) const {
  if (now - measured_ > kMeasurementLasts) return absl::ZeroDuration();
  return std::min(2 * needed_, timings_.attempt_max);
}

// The estimate rises at once but falls by half at most, because the times of a slow disk or network
// vary.
void AttemptTimer::OnMeasured(absl::Time now, absl::Duration took) {
  needed_ = std::max(took, Allowance(now) / 4);
  measured_ = now;
}

void AttemptTimer::Restart(absl::Time now) {
  asked_ = now;
  waits_for_rival_ = false;
  ends_ = now + Attempt(now);
}

// Silence alone does not make the waits longer, because the network may be cut. The proposer then
// keeps asking at short intervals, and so succeeds soon after the partition has ended.
void AttemptTimer::OnSilence(uint64_t round, size_t missing) {
  if (given_up_.size() >= kGivenUpMax) given_up_.erase(given_up_.begin());
  given_up_[round] = {asked_, missing};
}

void AttemptTimer::OnLateReply(absl::Time now, uint64_t round) {
  const auto ballot = given_up_.find(round);
  if (ballot == given_up_.end() || --ballot->second.missing > 0) return;
  OnMeasured(now, now - ballot->second.asked);
  given_up_.erase(ballot);
  if (!waits_for_rival_) ends_ = asked_ + Attempt(now);
}

// A node that becomes the coordinator stops waiting for other proposers, which may be dead.
void AttemptTimer::SetFirst(bool first) {
  if (first && !first_ && waits_for_rival_) ends_ = asked_;
  first_ = first;
}

// Called when a voter has rejected the ballot. This ballot will probably fail, so the proposer
// waits for the remaining voters only for a short, random time. If two competing proposers always
// waited for the full time, they could keep the same rhythm, and one of them would lose every time.
void AttemptTimer::OnRejection(absl::Time now) {
  waits_for_rival_ = true;
  ends_ = std::min(ends_, now + Attempt(now) * (0.1 + 0.1 * random_.Unit()));
}

void AttemptTimer::OnLoss(absl::Time now) {
  // When the coordinator loses to another proposer for the first time, it tries again at once.
  // Perhaps it has lost only because it did not know how high the ballots of other proposers are.
  absl::Duration wait = timings_.backoff.Doubled(losses_) * random_.Unit();
  if (!first_) wait += Attempt(now) * (0.5 + 0.5 * random_.Unit());
  ends_ = losses_ == 0 && first_ ? now : now + wait;
  waits_for_rival_ = true;
  ++losses_;
}

}  // namespace troupe
