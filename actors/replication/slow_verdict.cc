#include "troupe/actors/replication/slow_verdict.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// A node becomes slow at the first score, and its probation begins again at the second. A good
// round takes off 1 and a bad one adds at least 2, so more than a third of the rounds must be bad.
constexpr int kScoreOfSlow = 15;
constexpr int kScoreOfStillSlow = 8;
// The probation is at most the first multiple of FailureTimes::probation, and after relapses the
// second.
constexpr int kFirstProbationsMax = 5;
constexpr int kProbationsMax = 16;
constexpr int kRelapsesMax = 4;

// Longer waits count more, but a single one, which ends in one or two rounds, is never enough.
int ScoreOfBadRound(absl::Duration wait, const FailureTimes& times) {
  if (wait >= 4 * times.heartbeat) return 6;
  return wait > times.prompt ? 3 : 2;
}

}  // namespace

void SlowVerdict::OnBadRound(absl::Time now, absl::Duration wait, SlowCause cause,
                             const FailureTimes& times) {
  if (!suspect()) {
    began_ = now;
    votes_ = {};
  }
  wait_ = wait;
  last_bad_ = now;
  Vote(cause);
  score_ = std::min(score_ + ScoreOfBadRound(wait, times), kScoreOfSlow);
  if (score_ < (slow_ ? kScoreOfStillSlow : kScoreOfSlow)) return;
  const absl::Duration longest = kProbationsMax * times.probation;
  if (!slow_) relapses_ = now < until_ + longest ? std::min(relapses_ + 1, kRelapsesMax) : 0;
  const absl::Duration first =
      std::clamp(2 * (now - began_), times.probation, kFirstProbationsMax * times.probation);
  until_ = now + std::min(first * (1 << relapses_), longest);
}

// For the load, a third of the votes is enough. To take it for another cause would send a busy
// actor from node to node.
void SlowVerdict::Vote(SlowCause cause) {
  votes_[static_cast<size_t>(cause)] += 1;
  double all = 0;
  for (double& votes : votes_) all += votes *= 0.95;
  cause_ = 3 * votes_[static_cast<size_t>(SlowCause::kLoad)] >= all
               ? SlowCause::kLoad
               : static_cast<SlowCause>(std::ranges::max_element(votes_) - votes_.begin());
}

bool SlowVerdict::EndRound(absl::Time now) {
  const bool was_slow = std::exchange(slow_, now < until_);
  if (was_slow && !slow_) score_ = 0;
  return slow_ != was_slow;
}

}  // namespace troupe
