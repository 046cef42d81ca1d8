#include "troupe/membership/register/attempt_timer.h"

#include <algorithm>

namespace troupe {
namespace {

// After this time without a new measurement, the voters count as fast again.
constexpr absl::Duration kMeasurementLasts = absl::Seconds(5);
// Enough for all ballots that are given up in ProposerTimings::attempt_max.
constexpr size_t kUnansweredMax = 32;

}  // namespace

absl::Duration AttemptTimer::Attempt(absl::Time now) const {
  if (now - measured_ > kMeasurementLasts) return timings_.attempt;
  return std::max(timings_.attempt, std::min(2 * needed_, timings_.attempt_max));
}

// The estimate rises at once but falls in steps, because the times of a slow disk or network vary.
void AttemptTimer::OnMeasured(absl::Time now, absl::Duration took) {
  needed_ = std::max(took, Attempt(now) / 4);
  measured_ = now;
}

void AttemptTimer::Restart(absl::Time now) {
  asked_ = now;
  contested_ = false;
  ends_ = now + Attempt(now);
}

void AttemptTimer::OnSilence(uint64_t round) {
  if (unanswered_.size() >= kUnansweredMax) unanswered_.erase(unanswered_.begin());
  unanswered_[round] = asked_;
}

// Silence alone does not make the waits longer. So after a cut of the network, the proposer asks
// again as soon as ever.
void AttemptTimer::OnLateReply(absl::Time now, uint64_t round) {
  const auto asked = unanswered_.find(round);
  if (asked == unanswered_.end()) return;
  OnMeasured(now, now - asked->second);
  if (!contested_) ends_ = std::max(ends_, asked_ + Attempt(now));
}

// Called when a voter has rejected the ballot. This ballot will probably fail, so the proposer
// waits for the remaining voters only for a short, random time. If two competing proposers always
// waited for the full time, they could keep the same rhythm, and one of them would lose every time.
void AttemptTimer::OnRejection(absl::Time now) {
  contested_ = true;
  ends_ = std::min(ends_, now + Attempt(now) * (0.1 + 0.1 * random_.Unit()));
}

void AttemptTimer::OnLoss(absl::Time now) {
  // When the coordinator loses to another proposer for the first time, it tries again at once.
  // Perhaps it has lost only because it did not know how high the ballots of other proposers are.
  absl::Duration wait = timings_.backoff.Doubled(losses_) * random_.Unit();
  if (!first_) wait += Attempt(now) * (0.5 + 0.5 * random_.Unit());
  ends_ = losses_ == 0 && first_ ? now : now + wait;
  contested_ = true;
  ++losses_;
}

}  // namespace troupe
