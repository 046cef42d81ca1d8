// Tests of actors whose table of call records is full (docs/protocol.md P6.5).
#include "../seeds.h"
#include "neighbor_fixture.h"

namespace troupe {
namespace {

class RecordRoomTest : public NeighborFixture {
 protected:
  // Together, these callers make more calls than one actor's table of call records can hold.
  static constexpr uint64_t kCallers = 20;
  static constexpr uint64_t kCallsOfEach = 4000;
  static constexpr uint64_t kOverHalf = 40'000;  // More than half of a table with its reserve.

  Neighbor::Ref CallerAt(uint64_t i) { return At("{s}caller" + std::to_string(i)); }

  void ExpectAllToldCallsToArrive(const std::string& hub, uint64_t senders) {
    std::vector<kj::Promise<void>> open;
    for (uint64_t i = 0; i < senders; ++i) {
      open.push_back(Begin(CallerAt(i).TellMany(hub, kCallsOfEach)));
    }
    for (auto& call : open) cluster_->Await(kj::mv(call));
    ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken == senders * kCallsOfEach; }))
        << log_.taken;
    EXPECT_EQ(cluster_->Await(At(hub).Add(0)), senders * kCallsOfEach);
  }
};

TEST_P(RecordRoomTest, ToldCallsOfManySendersAllArrive) {
  StartWith({"a", "b", "c"}, kNoMutations);
  ExpectAllToldCallsToArrive("hub", kCallers);
}

TEST_P(RecordRoomTest, LocalToldCallsOfManySendersAllArrive) {
  StartWith({"a", "b", "c"}, kNoMutations);
  // Senders in the hub's own shard are fast: the first ones finish before the last ones begin. So
  // twice as many senders are needed to fill the hub's table of call records.
  ExpectAllToldCallsToArrive("{s}hub", 2 * kCallers);
}

TEST_P(RecordRoomTest, TurnsThatFillTheTableTogetherAllFinish) {
  StartWith({"a", "b", "c"}, kNoMutations);
  std::vector<kj::Promise<uint64_t>> open;
  for (uint64_t i = 0; i < kCallers; ++i) {
    open.push_back(Begin(CallerAt(i).AddMany("hub", kCallsOfEach)));
  }
  for (auto& call : open) cluster_->Await(kj::mv(call));
  EXPECT_EQ(ValueOf("hub"), kCallers * kCallsOfEach);
}

// The records of a turn stay until its told calls have run, so these calls must not wait for room.
TEST_P(RecordRoomTest, ToldCallsOfTheLargestCallerArriveThoughTheReserveIsUsedUp) {
  constexpr uint64_t kHeld = kRecordsMax + kRecordsReserve - kOverHalf - kCallsOfEach / 2;
  StartWith({"a", "b", "c"}, kNoMutations);
  log_.add_many_waits = absl::Minutes(5);
  auto holding = Begin(CallerAt(0).AddMany("{s}hub", kHeld));
  cluster_->Run(absl::Seconds(1));
  ASSERT_EQ(log_.added["{s}hub"], kHeld);
  log_.add_many_waits = absl::ZeroDuration();
  log_.add_many_tells = kCallsOfEach;
  cluster_->Await(CallerAt(1).AddMany("{s}hub", kOverHalf));
  EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == kCallsOfEach; })) << log_.taken;
}

// A limit that docs/semantics.md states: records from before a failover stay for ten minutes.
TEST_P(RecordRoomTest, ToldCallsArriveOnceButLateIfTheirSendersFailOverWhileTheTableIsFull) {
  StartWith({"a", "b", "c", "d"}, kNoMutations);
  const std::string hub = FarFrom("{s}caller0");
  std::vector<kj::Promise<void>> open;
  for (uint64_t i = 0; i < kCallers; ++i) {
    open.push_back(Begin(CallerAt(i).TellMany(hub, kCallsOfEach)));
  }
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken >= kRecordsMax; }));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}caller0")));
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(ErrorOf(At(hub).WithDeadline(absl::Seconds(1)).Add(0).AsPromise().ignoreResult()),
              ::testing::HasSubstr("records are from before a failover of their callers"));
  // The told calls of a further sender wait, too.
  cluster_->Await(CallerAt(kCallers).TellMany(hub, 1));
  cluster_->Run(absl::Seconds(5));
  EXPECT_LE(log_.taken, kCallers * kCallsOfEach);
  if (ShortOrFull(0, 1) == 0) return;  // Ten minutes with a full table take long to simulate.
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken > kCallers * kCallsOfEach; }, kRecordAge));
  EXPECT_EQ(cluster_->Await(At(hub).Add(0)), kCallers * kCallsOfEach + 1);
}

// If the callee adopted the record of add(), it would note the caller's new epoch. Its next primary
// would then refuse to run the interrupted reportSlowly() first (P6.21). This method would run
// after another call has changed the value, and get RetryMismatch.
TEST_P(RecordRoomTest, NoRecordIsAdoptedWhileACallOfTheSameCallerRuns) {
  StartWith({"a", "b", "c", "d", "e"}, kNoMutations);
  const std::string callee = FarFrom("caller");
  auto done = Begin(At("caller").AddAndReport(callee, "report"));
  cluster_->Run(absl::Milliseconds(3100));
  // The caller's turn runs again, and repeats add() while reportSlowly() waits.
  cluster_->Kill(cluster_->PrimaryOf(IdOf("caller")));
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added.contains("report"); }));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(cluster_->PrimaryOf(IdOf(callee)));
  EXPECT_EQ(cluster_->Await(At(callee).Add(10)), 11u);
  EXPECT_EQ(ErrorOf(kj::mv(done)), "no error");
  EXPECT_EQ(ValueOf("report"), 1u);
}

TEST_P(RecordRoomTest, ATurnThatRanAgainLeavesNoRecordsBehind) {
  StartWith({"a", "b", "c"}, kNoMutations);
  log_.add_many_waits = absl::Seconds(2);
  auto first = Begin(At("{s}a").AddMany("{s}b", kOverHalf));
  cluster_->Run(absl::Seconds(1));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}a")));
  EXPECT_EQ(cluster_->Await(kj::mv(first)), kOverHalf);
  EXPECT_EQ(cluster_->Await(At("{s}a").AddMany("{s}b", kOverHalf)), 2 * kOverHalf);
}

TEST_P(RecordRoomTest, ATurnThatEndedJustBeforeAFailoverLeavesNoRecordsBehind) {
  StartWith({"a", "b", "c"}, kNoMutations);
  cluster_->Await(At("{s}a").AddMany("{s}b", kOverHalf));
  cluster_->Run(absl::Milliseconds(50));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}a")));
  EXPECT_EQ(cluster_->Await(At("{s}a").AddMany("{s}b", kOverHalf)), 2 * kOverHalf);
}

TEST_P(RecordRoomTest, TheErrorSaysHowLongRecordsFromBeforeAFailoverStay) {
  StartWith({"a", "b", "c"}, kNoMutations);
  // The node dies while AddMany() runs. The next primary does not run the method again, because the
  // call's deadline has passed.
  log_.add_many_waits = absl::Seconds(2);
  auto first = Begin(At("{s}a").WithDeadline(absl::Seconds(1)).AddMany("{s}b", kOverHalf));
  cluster_->Run(absl::Milliseconds(1500));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}a")));
  EXPECT_THAT(
      ErrorOf(At("{s}a").AddMany("{s}b", kOverHalf).AsPromise().ignoreResult(), absl::Seconds(10)),
      ::testing::HasSubstr("40000 records are from before a failover of their callers"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RecordRoomTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
