// Decides how a turn has ended, and what the caller of a method that has failed is told
// (docs/channels.md R1 to R8).
//
// Pure: does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <string>

#include "kj/exception.h"

namespace troupe {

// In all cases but the first, the turn's own changes are undone.
enum class TurnEnd : uint8_t {
  kSucceeded,
  kRefused,  // troupe has refused it. Its code is not at fault, and it has left no trace.
  kFailed,   // It has failed with an error of its own, and has had no effect.
  kFailedAfterEffect,
};

struct FailedTurn {
  bool has_effects = false;
  bool may_be_refused = false;  // See Turn::may_be_refused.
};
TurnEnd EndOfFailedTurn(const kj::Exception& failure, FailedTurn turn);

struct FailedCaller {
  bool is_actor = false;
  bool retries_under_same_id = false;  // It has made a one-way call, or used an idempotency key.
};
enum class FailureAnswer : uint8_t {
  kBeginAgain,   // The caller hears nothing, and its call goes back into the mailbox.
  kTemporary,    // The caller gets the error, and a retry runs the method again.
  kFinal,        // The error is stored, and a retry gets it, too.
  kAfterEffect,  // Like kFinal, but the error must say that the effects stay.
};
FailureAnswer AnswerToFailure(TurnEnd end, const kj::Exception& failure, FailedCaller caller);

// Returns the error for kAfterEffect. `call` names the call.
kj::Exception ErrorAfterEffect(const std::string& call, const kj::Exception& failure);

}  // namespace troupe
