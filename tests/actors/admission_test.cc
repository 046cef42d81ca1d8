// Tests of AdmitCall() and AdmitsMessages(): which calls run, are parked, or go back.
#include "troupe/actors/shard/admission.h"

#include <optional>

#include "gmock/gmock.h"

namespace troupe::admission_test {
namespace {

using enum CallAdmission::Action;

absl::Status AdmitsAll(CallKind) { return absl::OkStatus(); }
CallAdmission::Action ActionFor(ShardPhase phase, const CallAtShard& call) {
  return AdmitCall(phase, call, AdmitsAll).action;
}

TEST(AdmitCall, ParksCallsWhileTheShardStartsMovesOrIsClosed) {
  EXPECT_EQ(ActionFor({}, {}), kRun);
  EXPECT_EQ(ActionFor({.held = true}, {}), kRun);  // The actor refuses it unless it reads.
  EXPECT_EQ(ActionFor({.starting = true}, {}), kPark);
  EXPECT_EQ(ActionFor({.moving = true}, {.read_only = true}), kPark);
  EXPECT_EQ(ActionFor({.closed = true}, {}), kPark);
  EXPECT_EQ(ActionFor({}, {.would_overtake = true}), kPark);
}

TEST(AdmitCall, OnlyTheRestoreRunsInAClosedShard) {
  EXPECT_EQ(ActionFor({.starting = true, .closed = true}, {.runs_while_closed = true}), kRun);
  EXPECT_EQ(ActionFor({.closed = true}, {.holds_up_a_move = true}), kPark);
}

TEST(AdmitCall, AMoveDoesNotWaitForACallThatWaitsForTheMove) {
  std::optional<CallKind> asked;
  const auto note = [&asked](CallKind kind) {
    asked = kind;
    return absl::OkStatus();
  };
  EXPECT_EQ(AdmitCall({.moving = true}, {.holds_up_a_move = true}, note).action, kRun);
  EXPECT_EQ(asked, CallKind::kAwaited);
  EXPECT_EQ(AdmitCall({}, {.would_overtake = true, .holds_up_a_move = true}, note).action, kRun);
  EXPECT_EQ(asked, CallKind::kMutating);
  EXPECT_EQ(ActionFor({.starting = true, .moving = true}, {.holds_up_a_move = true}), kPark);
}

TEST(AdmitCall, SendsBackWhatCannotBeParked) {
  EXPECT_EQ(ActionFor({.moving = true}, {.parked = kParkedMax - 1}), kPark);
  EXPECT_EQ(AdmitCall({.moving = true}, {.shard = 7, .parked = kParkedMax}, AdmitsAll).why,
            "shard 7 is moving");
  EXPECT_THAT(AdmitCall({.closed = true}, {.parked = kParkedMax}, AdmitsAll).why,
              testing::HasSubstr("troupe restore"));
  EXPECT_EQ(ActionFor({.moving = true}, {.is_message = true}), kSendBack);
}

TEST(AdmitCall, SendsBackWhatTheReplicaDoesNotAdmit) {
  const auto only_reads = [](CallKind kind) {
    return kind == CallKind::kReadOnly ? absl::OkStatus() : absl::UnavailableError("too few");
  };
  EXPECT_EQ(AdmitCall({}, {.read_only = true}, only_reads).action, kRun);
  const CallAdmission write = AdmitCall({}, {}, only_reads);
  EXPECT_EQ(write.action, kSendBack);
  EXPECT_EQ(write.why, "too few");
  EXPECT_FALSE(AdmitsMessages({}, LaneKind::kAwaited, only_reads, [] { return true; }));
}

TEST(AdmitsMessages, AMovingShardTakesOnlyWhatItsMethodsMayWaitFor) {
  const auto admits = [](ShardPhase phase, LaneKind kind, bool a_method_runs) {
    return AdmitsMessages(phase, kind, AdmitsAll, [a_method_runs] { return a_method_runs; });
  };
  EXPECT_TRUE(admits({}, LaneKind::kTold, false));
  EXPECT_TRUE(admits({.moving = true}, LaneKind::kAwaited, true));
  EXPECT_FALSE(admits({.moving = true}, LaneKind::kAwaited, false));
  EXPECT_FALSE(admits({.moving = true}, LaneKind::kTold, true));
  for (const ShardPhase phase : {ShardPhase{.starting = true}, {.closed = true}, {.held = true}})
    EXPECT_FALSE(admits(phase, LaneKind::kAwaited, true));
}

}  // namespace
}  // namespace troupe::admission_test
