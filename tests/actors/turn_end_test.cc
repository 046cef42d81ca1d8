// Tests of turn_end.h: how a failed turn has ended, and what its caller is told.
#include "troupe/actors/activation/turn_end.h"

#include "gmock/gmock.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/error.h"

namespace troupe::turn_end_test {
namespace {

TEST(TurnEnd, OnlyTroupesOwnTemporaryErrorIsARefusal) {
  EXPECT_EQ(EndOfFailedTurn(Overloaded("of the method"), {}), TurnEnd::kFailed);
  EXPECT_EQ(EndOfFailedTurn(Overloaded("of a step"), {.may_be_refused = true}), TurnEnd::kRefused);
  EXPECT_EQ(EndOfFailedTurn(Overloaded("full", ErrorCode::kMemoryFull), {}), TurnEnd::kRefused);
  EXPECT_EQ(EndOfFailedTurn(Failed("for good"), {.may_be_refused = true}), TurnEnd::kFailed);
}

TEST(TurnEnd, ATurnWithAnEffectIsNeverRetried) {
  const kj::Exception busy = Overloaded("busy");
  const TurnEnd end = EndOfFailedTurn(busy, {.has_effects = true, .may_be_refused = true});
  EXPECT_EQ(end, TurnEnd::kFailedAfterEffect);
  EXPECT_EQ(AnswerToFailure(end, busy, {.retries_under_same_id = true}),
            FailureAnswer::kAfterEffect);
  const kj::Exception error = ErrorAfterEffect("pay", busy);
  EXPECT_EQ(error.getType(), kj::Exception::Type::FAILED);
  EXPECT_THAT(Words(error), testing::HasSubstr("pay has failed after it had changed"));
}

TEST(TurnEnd, ATemporaryErrorIsNotStoredForARetryUnderTheSameId) {
  const FailedCaller keyed{.retries_under_same_id = true};
  EXPECT_EQ(AnswerToFailure(TurnEnd::kFailed, Overloaded("busy"), keyed),
            FailureAnswer::kTemporary);
  EXPECT_EQ(AnswerToFailure(TurnEnd::kFailed, Overloaded("busy"), {}), FailureAnswer::kFinal);
  EXPECT_EQ(AnswerToFailure(TurnEnd::kFailed, Failed("wrong"), keyed), FailureAnswer::kFinal);
  EXPECT_EQ(AnswerToFailure(TurnEnd::kRefused, Overloaded("busy"), {}), FailureAnswer::kTemporary);
}

TEST(TurnEnd, AClientDoesNotHearThatItsRunGaveWayInADeadlock) {
  const kj::Exception cycle = Overloaded("gives way", ErrorCode::kCallCycle);
  EXPECT_EQ(AnswerToFailure(TurnEnd::kRefused, cycle, {}), FailureAnswer::kBeginAgain);
  EXPECT_EQ(AnswerToFailure(TurnEnd::kRefused, cycle, {.is_actor = true}),
            FailureAnswer::kTemporary);
}

}  // namespace
}  // namespace troupe::turn_end_test
