// Failures: decides what follows from a failed turn. Depending on the Supervision of its type, the
// actor goes on, pauses, stops or is suspended.
//
// This class does the logging, tells the shard about suspensions, and sets the alarm that ends a
// pause. The Supervisor in ActorSelf::supervisor counts the failures. An activation stays in memory
// while that count matters, even if its object is gone.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/turn.h"

namespace troupe {

class Failures {
 public:
  explicit Failures(ActorSelf& self) : self_(self) {}
  KJ_DISALLOW_COPY(Failures);

  // What the activation must do after it has undone a turn.
  struct Reaction {
    enum Kind : uint8_t {
      kNothing,
      kPause,          // The calls in the mailbox wait until the pause is over.
      kRefuseWaiting,  // They get `refusal`.
      kStop,           // They get `refusal`, and only a new call creates the next object.
    } kind;
    std::optional<kj::Exception> refusal = {};
  };
  // A caller hears the error of its method, so by default that error is no failure of the actor.
  Reaction OnFailedCall(const kj::Exception& failure);
  // troupe itself retries the turns that no call has started, so their errors always count. `part`
  // is the table of the part that has started the turn, or 0.
  Reaction OnFailedOwnTurn(const kj::Exception& failure, TurnKind kind, TableId part = 0);
  // The actor is not to blame for a refusal, so it only pauses before the turn is tried again.
  Reaction OnRefusedOwnTurn(const kj::Exception& why, TurnKind kind);
  void OnActivated();  // Called when a new object is ready for calls.

  // Suspends the actor, because this program would lose data of a newer one. That is no failure, so
  // its watchers are not told. Its calls get SentBack(), which makes their callers wait and retry.
  void AwaitNewerProgram(const std::string& why);
  Moved SentBack() const;
  kj::Exception SuspendedError() const;  // The answer to calls during any other suspension.
  std::string WhySuspended() const;
  // Ends the suspension, as an operator asked. Returns FailedPrecondition if the actor is not
  // suspended.
  absl::Status Release();

  // Sets an alarm for the time `when`. The actor then tries its waiting turns again. Has no effect
  // if an earlier alarm is set.
  void WakeAt(absl::Time when);
  // Forgets the failures if all of them are too old to count toward a suspension.
  void Look(absl::Time now);

 private:
  kj::Exception Count(const kj::Exception& failure, const std::string& what);
  kj::Exception Suspend(const std::string& error);

  ActorSelf& self_;
  absl::Time wake_at_ = absl::InfiniteFuture();
};

}  // namespace troupe
