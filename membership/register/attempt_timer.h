// AttemptTimer: decides how long a proposer waits for the voters' answers, and when it tries again
// with a new ballot.
//
// No I/O; not thread-safe. The waits are random, so that two competing proposers do not make each
// other fail for ever. They grow when the voters answer slowly, because a new ballot makes the
// answers to the old one useless (docs/protocol.md P2.7).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "absl/time/time.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/random.h"

namespace troupe {

struct ProposerTimings {
  // How long fast voters have to answer: more than 2 round trips. After this time, the proposer
  // tries a new ballot.
  absl::Duration attempt = absl::Milliseconds(100);
  // Slow voters get twice the time that they have needed lately, up to this limit.
  absl::Duration attempt_max = absl::Seconds(2);
  // How long to wait after another proposer has won: a random time up to this limit, which doubles
  // each time that another proposer wins again.
  Backoff backoff{absl::Milliseconds(5), absl::Milliseconds(200)};
};

class AttemptTimer {
 public:
  AttemptTimer(ProposerTimings timings, Random random) : timings_(timings), random_(random) {}

  // Returns twice the time that a quorum has needed lately to answer a request, but at most
  // `attempt_max`. Returns zero if there is no recent measurement.
  absl::Duration Allowance(absl::Time now) const;
  // Returns how long the voters have to answer a request.
  absl::Duration Attempt(absl::Time now) const {
    return std::max(timings_.attempt, Allowance(now));
  }
  // Call this when the voters have needed the time `took` to answer a request of any proposer.
  void OnMeasured(absl::Time now, absl::Duration took);

  // Forgets how often other proposers have won. Call this when a proposal starts.
  void ForgetLosses() { losses_ = 0; }
  // Call this when the proposer asks the voters. They have the time Attempt() to answer.
  void Restart(absl::Time now);
  // Call this when a quorum has agreed to the last request.
  void OnQuorum(absl::Time now) { OnMeasured(now, now - asked_); }
  // Call this when the proposer gives up the ballot of round `round` after a timeout. `missing` is
  // how many more answers it needed for a majority.
  void OnSilence(uint64_t round, size_t missing);
  // Call this when a voter answers a request with an earlier ballot of this proposer. If the
  // answer completes a majority, the ballot was given up too early, and the voters get more time.
  void OnLateReply(absl::Time now, uint64_t round);
  // Gives the other voters less time to answer. Call this when a voter has rejected the ballot, but
  // the ballot can still win.
  void OnRejection(absl::Time now);
  // Call this when another proposer has won. Afterwards, ends() returns the time at which this
  // proposer may try again.
  void OnLoss(absl::Time now);

  // Call this when a request of this attempt will get no answer. The request is then retried soon,
  // however slow the voters have been, because its link or voter may work again at any moment.
  void OnDropped(absl::Time now) { repeats_ = std::min(repeats_, now + timings_.attempt); }
  void OnRepeated() { repeats_ = absl::InfiniteFuture(); }

  absl::Time repeats() const { return repeats_; }  // When to retry the dropped requests.
  // When to give up this attempt, or to begin the next one after a loss.
  absl::Time ends() const { return ends_; }
  // How often another proposer has won during this proposal.
  int losses() const { return losses_; }

  // `first` says whether this node is the coordinator, as far as the node knows.
  void SetFirst(bool first);
  bool first() const { return first_; }

 private:
  struct GivenUp {
    absl::Time asked;
    size_t missing = 0;  // How many more answers make a majority.
  };

  const ProposerTimings timings_;
  Random random_;
  absl::Time asked_;  // When the proposer sent its last request.
  absl::Time ends_;
  absl::Time repeats_ = absl::InfiniteFuture();
  absl::Duration needed_;                       // How long the voters have needed lately to answer.
  absl::Time measured_ = absl::InfinitePast();  // When needed_ was last set.
  std::map<uint64_t, GivenUp> given_up_;  // The last ballots that were given up, by their rounds.
  // True if ends_ was set because another proposer has interfered, and not by the voters' speed.
  bool waits_for_rival_ = false;
  int losses_ = 0;
  bool first_ = true;  // True if this node is the coordinator, as far as it knows.
};

}  // namespace troupe
