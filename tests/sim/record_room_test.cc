// Tests of actors whose table of call records is full (docs/protocol.md P6.5). An actor keeps a
// record of each call that it gets, so that a repeated call does not run twice.
#include "neighbor_fixture.h"
#include "seeds.h"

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

TEST_P(RecordRoomTest, ToldCallsArriveThoughTheTableIsFull) {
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

TEST_P(RecordRoomTest, ToldCallsTakeNoRoomThoughTheirSendersFailOver) {
  StartWith({"a", "b", "c", "d"}, kNoMutations);
  const std::string hub = FarFrom("{s}caller0");
  std::vector<kj::Promise<void>> open;
  for (uint64_t i = 0; i < kCallers; ++i) {
    open.push_back(Begin(CallerAt(i).TellMany(hub, kCallsOfEach)));
  }
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken >= kRecordsMax; }));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}caller0")));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(cluster_->Await(At(hub).WithDeadline(absl::Seconds(1)).Add(0)),
            kCallers * kCallsOfEach);
}

// The caller fails over and repeats add(), while its earlier call reportSlowly() still runs at the
// callee. The callee must not adopt its record of add(), that is, reassign it to the caller's new
// epoch. Otherwise, if the callee fails over too, it would treat reportSlowly() as outdated and not
// rerun it before other calls (P6.21). The late rerun would see a changed value and fail with
// RetryMismatch.
TEST_P(RecordRoomTest, NoRecordIsAdoptedWhileACallOfTheSameCallerRuns) {
  StartWith({"a", "b", "c", "d", "e"}, kNoMutations);
  const std::string callee = FarFrom("caller");
  auto done = Begin(At("caller").AddAndReport(callee, "report"));
  cluster_->Run(absl::Milliseconds(3100));
  // After this kill, the caller's method runs again on another node. It repeats its call of add()
  // while its earlier call of reportSlowly() is still running at the callee.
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
