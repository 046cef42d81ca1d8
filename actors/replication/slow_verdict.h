// SlowVerdict: decides from the good and bad rounds of a node whether it counts as slow, for how
// long, and for which cause (docs/protocol.md P3.25).
//
// Does no I/O and reads no clock. Not thread-safe. A node becomes slow only after many bad rounds,
// but a few are enough to keep it so. Its probation grows with the time for which it was slow, so
// that it stays out between bursts.
#pragma once

#include <array>

#include "absl/time/time.h"
#include "troupe/actors/replication/slowness.h"
#include "troupe/membership/failure_times.h"

namespace troupe {

class SlowVerdict {
 public:
  // `wait` is the typical wait of the round.
  void OnBadRound(absl::Time now, absl::Duration wait, SlowCause cause, const FailureTimes& times);
  void OnGoodRound() { score_ -= score_ > 0 ? 1 : 0; }
  // Called after each round, also if it was neither good nor bad. Returns true if slow() has
  // changed.
  bool EndRound(absl::Time now);

  bool slow() const { return slow_; }
  bool suspect() const { return slow_ || score_ > 0; }
  SlowCause cause() const { return cause_; }     // That of most bad rounds lately.
  absl::Duration wait() const { return wait_; }  // That of the last bad round.
  absl::Time last_bad() const { return last_bad_; }

 private:
  void Vote(SlowCause cause);

  int score_ = 0;  // Rises with bad rounds, and falls with good ones.
  bool slow_ = false;
  absl::Duration wait_;
  absl::Time last_bad_ = absl::InfinitePast();
  SlowCause cause_ = SlowCause::kDisk;
  std::array<double, kSlowCauses> votes_ = {};  // Older rounds count less.
  absl::Time began_;                            // The first bad round of this spell.
  absl::Time until_ = absl::InfinitePast();     // The end of the probation.
  int relapses_ = 0;                            // Each doubles the probation.
};

}  // namespace troupe
