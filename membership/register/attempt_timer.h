// AttemptTimer: decides how long a proposer waits for the voters' answers, and when it tries again
// with a new ballot.
//
// No I/O; not thread-safe. The waits are random, so that two competing proposers do not make each
// other fail for ever.
#pragma once

#include "absl/time/time.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/random.h"

namespace troupe {

struct ProposerTimings {
  // How long the voters have to answer: more than 2 round trips. After this time, the proposer
  // tries a new ballot.
  absl::Duration attempt = absl::Milliseconds(100);
  // How long to wait after another proposer has won: a random time up to this limit, which doubles
  // each time that another proposer wins again.
  Backoff backoff{absl::Milliseconds(5), absl::Milliseconds(200)};
};

class AttemptTimer {
 public:
  AttemptTimer(ProposerTimings timings, Random random) : timings_(timings), random_(random) {}

  // Forgets how often other proposers have won. Call this when a proposal starts.
  void ForgetLosses() { losses_ = 0; }
  // Call this when the proposer asks the voters. They have the time `attempt` to answer.
  void Restart(absl::Time now) { ends_ = now + timings_.attempt; }
  // Gives the other voters less time to answer. Call this when a voter has rejected the ballot, but
  // the ballot can still win.
  void OnRejection(absl::Time now);
  // Call this when another proposer has won. Afterwards, ends() returns the time at which this
  // proposer may try again.
  void OnLoss(absl::Time now);

  absl::Time ends() const { return ends_; }
  // How often another proposer has won during this proposal.
  int losses() const { return losses_; }

  // `first` says whether this node is the coordinator, as far as the node knows.
  void SetFirst(bool first) { first_ = first; }

 private:
  const ProposerTimings timings_;
  Random random_;
  absl::Time ends_;
  int losses_ = 0;
  bool first_ = true;  // True if this node is the coordinator, as far as it knows.
};

}  // namespace troupe
