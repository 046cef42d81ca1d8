// Supervisor: remembers how often an actor has failed lately, and decides when it may be tried
// again.
//
// Does no I/O and reads no clock. All times are from the local clock. Belongs to one activation and
// is not replicated, so after a failover the actor starts with a clean record. Sources: Armstrong,
// "Making reliable distributed systems in the presence of software errors", 2003 (intensity of
// restarts); Nygard, "Release It!", 2007 (circuit breaker, whose half-open state is the single
// attempt after a suspension).
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/actor_options.h"
#include "troupe/runtime/random.h"

namespace troupe {

// How long an actor that needs a newer program stays suspended, and so in `troupe status`. Unless a
// call or wake-up then suspends it again, it can leave memory.
inline constexpr absl::Duration kAwaitsNewerFor = absl::Minutes(1);

class Supervisor {
 public:
  explicit Supervisor(const Supervision& rules) : rules_(rules) {}

  // Notes the failure of a turn that no call has started, such as the turn of a timer.
  void OnFailure(absl::Time now, Random& random, const std::string& error);
  // Suspends the actor at once, even after few failures.
  void Suspend(absl::Time now, const std::string& error);
  // Suspends the actor for kAwaitsNewerFor, because only a newer program can run it (P6.8).
  void AwaitNewerProgram(absl::Time now, const std::string& why);
  // Called when the actor's object has been activated successfully. Between the end of a suspension
  // and this call, a single failure suspends the actor again.
  void OnActivated() { on_trial_ = false; }
  void PauseUntil(absl::Time time) { not_before_ = std::max(not_before_, time); }
  // Ends the suspension, as an operator asked. The actor starts with a clean record.
  void Release();

  bool suspended(absl::Time now) const { return now < suspended_until_; }
  bool awaits_newer_program() const { return awaits_newer_; }  // Of the last suspension.
  // Until this time, the actor runs nothing, because it has failed.
  absl::Time not_before() const { return not_before_; }
  const std::string& last_error() const { return last_error_; }
  // Returns true if all failures are too old to count toward a suspension.
  bool Forgettable(absl::Time now) const;

 private:
  const Supervision& rules_;
  std::vector<absl::Time> failures_;  // Times of recent failures, at most failures_max + 1.
  absl::Time not_before_ = absl::InfinitePast();
  absl::Time suspended_until_ = absl::InfinitePast();
  bool on_trial_ = false;  // True from a suspension until the next OnActivated().
  bool awaits_newer_ = false;
  std::string last_error_;
};

}  // namespace troupe
