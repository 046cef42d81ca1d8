// Tests of the annotations $Troupe.idempotent and $Troupe.checkpointed, by which a method gives up
// some promises to be faster (docs/protocol.md P6.27, P6.28).
#include "../seeds.h"
#include "neighbor_fixture.h"

namespace troupe {
namespace {

class IdempotentTest : public NeighborFixture {};

TEST_P(IdempotentTest, LeavesNoRecordButItsChangeSurvivesAKill) {
  StartWith({"a", "b", "c"}, kNoMutations);
  cluster_->Await(At("x").Set(5, 1000));
  EXPECT_EQ(RecordsOf(IdOf("x")).record_count(), 0u);
  cluster_->Kill(cluster_->PrimaryOf(IdOf("x")));
  EXPECT_EQ(ValueOf("x"), 5u);
}

TEST_P(IdempotentTest, RunsAgainIfItsAnswerWasLost) {
  StartWith({"a", "b", "c"}, kNoMutations);
  ValueOf("x");
  const std::string primary = cluster_->PrimaryOf(IdOf("x"));
  // The result of Set() is too large to be recorded for retries. The later Add() is recorded.
  // Neither fact may keep the retry of Set() from running again.
  auto set = Begin(At("x").Set(5, 100'000));
  auto added = Begin(At("x").Add(0));
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added.contains("x"); }));
  cluster_->Cut(primary, "client");
  cluster_->Run(absl::Milliseconds(50));
  cluster_->Kill(primary);
  EXPECT_EQ(cluster_->Await(kj::mv(set)).size(), 100'000u);
  EXPECT_EQ(cluster_->Await(kj::mv(added)), 5u);
}

TEST_P(IdempotentTest, DoesNotRunAgainWhenTheTurnOfItsCallerDoes) {
  StartWith({"a", "b", "c"}, kNoMutations);
  auto done = Begin(At("{s}a").SetAndAdd("{s}b"));
  cluster_->Run(absl::Milliseconds(100));
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}a")));
  cluster_->Await(kj::mv(done));
  EXPECT_EQ(ValueOf("{s}b"), 5u);
}

class CheckpointedTest : public NeighborFixture {
 protected:
  void Steps(int count) {
    for (int i = 0; i < count; ++i) cluster_->Await(At("x").Step(""));
  }
  void KillPrimary() { cluster_->Kill(cluster_->PrimaryOf(IdOf("x"))); }
};

TEST_P(CheckpointedTest, SavesNothingAndGoesBackToTheCheckpointAfterAKill) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(3);
  cluster_->Await(At("x").Add(0));
  const uint64_t saves = log_.saves;
  Steps(4);
  EXPECT_EQ(log_.saves, saves);
  EXPECT_EQ(ValueOf("x"), 7u);
  KillPrimary();
  EXPECT_EQ(ValueOf("x"), 3u);
}

TEST_P(CheckpointedTest, ThatFailsGoesBackToTheCheckpoint) {
  StartWith({"a", "b", "c"}, kNoMutations);
  cluster_->Await(At("x").Add(10));
  Steps(2);
  EXPECT_EQ(ErrorOf(At("x").Step("fail").AsPromise().ignoreResult()), "told to fail");
  EXPECT_EQ(ValueOf("x"), 10u);
}

TEST_P(CheckpointedTest, LosesNothingIfAnotherMethodFails) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(2);
  EXPECT_NE(ErrorOf(At("x").Pass("x", "x").AsPromise()), "no error");  // A call cycle.
  KillPrimary();
  EXPECT_EQ(ValueOf("x"), 2u);
}

TEST_P(CheckpointedTest, LosesNothingIfTheActorIsIdleOrItsNodeLeaves) {
  StartWith({"a", "b", "c", "d"}, kNoMutations);
  Steps(2);
  cluster_->Run(absl::Seconds(12));
  Steps(3);
  const std::string primary = cluster_->PrimaryOf(IdOf("x"));
  cluster_->Leave(primary);
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(primary); }));
  EXPECT_EQ(ValueOf("x"), 5u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, IdempotentTest, ::testing::ValuesIn(SeedsOr(1, 3)));
INSTANTIATE_TEST_SUITE_P(Seeds, CheckpointedTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
