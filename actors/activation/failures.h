// Failures: counts the failures of an actor, and suspends the actor if it fails too often
// (supervisor.h).
//
// Used on one event loop only. The failures are stored in ActorSelf::supervisor.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/actors/activation/actor_self.h"

namespace troupe {

class Failures {
 public:
  explicit Failures(ActorSelf& self) : self_(self) {}
  KJ_DISALLOW_COPY(Failures);

  // Notes a failure. `what` says which part has failed, for example "a timer". Returns the error
  // with which waiting calls can be refused.
  kj::Exception Note(const kj::Exception& failure, const std::string& what);
  // Suspends the actor at once, even after few failures. Returns the error for waiting calls.
  kj::Exception Suspend(const std::string& error);
  kj::Exception SuspendedError() const;
  // Suspends the actor, because this program would lose data of a newer one. That is no failure, so
  // its watchers are not told. Its calls get SentBack(), which makes their callers wait and retry.
  void AwaitNewerProgram(const std::string& why);
  Moved SentBack() const;
  // Makes the actor wait a moment after a failure that is not its fault, and does not count.
  void Pause();
  // Ends the suspension, as an operator asked. Returns FailedPrecondition if the actor is not
  // suspended.
  absl::Status Release();

  // Sets an alarm for the time `when`. The actor then tries its waiting turns again. Has no effect
  // if an earlier alarm is set.
  void WakeAt(absl::Time when);
  // Forgets the failures if all of them are too old to count toward a suspension.
  void Look(absl::Time now);

 private:
  ActorSelf& self_;
  absl::Time wake_at_ = absl::InfiniteFuture();
};

}  // namespace troupe
