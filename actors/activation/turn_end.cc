#include "troupe/actors/activation/turn_end.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

bool IsTemporary(const kj::Exception& failure) {
  return failure.getType() != kj::Exception::Type::FAILED;
}

}  // namespace

TurnEnd EndOfFailedTurn(const kj::Exception& failure, FailedTurn turn) {
  // A refusal promises that nothing has happened.
  if (turn.has_effects && !Mutated(kRetriedAfterEffect)) return TurnEnd::kFailedAfterEffect;
  if (!IsTemporary(failure)) return TurnEnd::kFailed;
  // The actor's code may throw a temporary error, too. It is troupe's if troupe has refused a step
  // of the turn, or has no room for its changes.
  if (turn.may_be_refused || ErrorCodeOf(failure) == ErrorCode::kMemoryFull)
    return TurnEnd::kRefused;
  return TurnEnd::kFailed;
}

FailureAnswer AnswerToFailure(TurnEnd end, const kj::Exception& failure, FailedCaller caller) {
  if (end == TurnEnd::kFailedAfterEffect) return FailureAnswer::kAfterEffect;
  if (end == TurnEnd::kRefused) {
    // The run has given way to break a deadlock (R8). A calling actor retries after such a refusal,
    // but a client would get the error.
    if (ErrorCodeOf(failure) == ErrorCode::kCallCycle && !caller.is_actor)
      return FailureAnswer::kBeginAgain;
    return FailureAnswer::kTemporary;
  }
  // If a temporary error were stored, each retry under the same id would get it again.
  if (IsTemporary(failure) && caller.retries_under_same_id) return FailureAnswer::kTemporary;
  return FailureAnswer::kFinal;
}

kj::Exception ErrorAfterEffect(const std::string& call, const kj::Exception& failure) {
  if (!IsTemporary(failure)) return AsAfterEffect(failure);
  // A temporary error would invite a retry, which would have the effect a second time.
  return AsAfterEffect(Failed(
      absl::StrCat(
          call, " has failed after it had changed something else, which stays: ", Words(failure)),
      ErrorCode::kFailedAfterEffect));
}

}  // namespace troupe
