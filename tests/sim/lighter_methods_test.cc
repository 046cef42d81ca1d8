// Tests of the annotations $Troupe.idempotent and $Troupe.checkpointed. They make a method faster,
// but weaken its guarantees (docs/protocol.md P6.27, P6.28).
#include "neighbor_fixture.h"
#include "seeds.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class IdempotentTest : public NeighborFixture {};

TEST_P(IdempotentTest, LeavesNoRecordButItsChangeSurvivesAKill) {
  StartWith({"a", "b", "c"}, kNoMutations);
  for (const bool sleeps : {false, true}) {
    log_.set_sleeps = sleeps;
    cluster_->Await(At("x").Set(5, 1000));
    EXPECT_EQ(Logged(Letter::Kind::kStored), 0u);
  }
  cluster_->Kill(cluster_->PrimaryOf(IdOf("x")));
  EXPECT_EQ(ValueOf("x"), 5u);
}

TEST_P(IdempotentTest, RunsAgainIfItsAnswerWasLost) {
  StartWith({"a", "b", "c"}, kNoMutations);
  ValueOf("x");
  const std::string primary = cluster_->PrimaryOf(IdOf("x"));
  // The client loses the answer of Set() and retries it. Set() must then run again, although its
  // result was too large to be recorded, and although the later call Add() has already run.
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
  using NeighborFixture::NeighborFixture;

  void Steps(int count, const std::string& how = "") {
    for (int i = 0; i < count; ++i) cluster_->Await(At("x").Step(how));
  }
  std::string ErrorOfStep(const std::string& how) {
    return ErrorOf(At("x").Step(how).AsPromise().ignoreResult());
  }
  void KillPrimary() { cluster_->Kill(cluster_->PrimaryOf(IdOf("x"))); }
  // Lets the actor become idle while Save() fails. So the checkpoint that is taken before an idle
  // actor is deactivated fails. Later checkpoints work again.
  void FailOneCheckpoint() {
    log_.save_fails = true;
    cluster_->Run(absl::Seconds(15));
    log_.save_fails = false;
  }
  void TellTake() {
    cluster_->Await(At("teller").TellMany("x", 1));
    cluster_->Run(absl::Seconds(1));
  }
};

TEST_P(CheckpointedTest, SavesNothingAndGoesBackToTheCheckpointAfterAKill) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(3);
  cluster_->Await(At("x").Add(0));
  const uint64_t saves = log_.saves;
  Steps(60);
  EXPECT_EQ(log_.saves, saves + 4);  // Only the trials after the steps 4, 8, 16 and 32.
  EXPECT_EQ(ValueOf("x"), 63u);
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

TEST_P(CheckpointedTest, FailsEarlyIfTheStateCouldNotBeSaved) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(7, "grow");
  EXPECT_THAT(ErrorOfStep("grow"), HasSubstr("a checkpoint has failed, so Neighbor/x loses"));
  EXPECT_EQ(ValueOf("x"), 0u);
  Steps(1);
}

TEST_P(CheckpointedTest, TellsTheNextCallerIfTheCheckpointOfAnIdleActorHasFailed) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(2);
  cluster_->Await(At("x").Add(0));
  Steps(10, "grow");
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(ValueOf("x"), 12u);
  EXPECT_THAT(ErrorOfStep(""), ::testing::AllOf(HasSubstr("a checkpoint has failed"),
                                                HasSubstr("the state of Neighbor/x would be")));
  EXPECT_EQ(cluster_->Await(At("x").Step("")), 3u);
}

// The actor's state grows too large to be checkpointed. Then a timer fires that changes nothing,
// and so stores nothing. The next call must still report that a checkpoint has failed.
TEST_P(CheckpointedTest, KeepsTheErrorOfACheckpointThroughATurnThatStoresNothing) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(2);
  Steps(10, "grow");
  Steps(1, "timer");
  cluster_->Run(absl::Seconds(15));
  EXPECT_THAT(ErrorOfStep(""), HasSubstr("a checkpoint has failed"));
}

TEST_P(CheckpointedTest, ForgetsTheErrorOfACheckpointIfTheStateIsStoredAfterAll) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(3);
  FailOneCheckpoint();
  TellTake();
  EXPECT_EQ(cluster_->Await(At("x").Step("")), 5u);
}

TEST_P(CheckpointedTest, DoesNotGiveTheErrorOfACheckpointToAToldCall) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(2);
  Steps(10, "grow");
  TellTake();
  EXPECT_EQ(log_.taken, 1u);
  EXPECT_THAT(ErrorOfStep(""), HasSubstr("a checkpoint has failed"));
  EXPECT_EQ(ValueOf("x"), 0u);
}

TEST_P(CheckpointedTest, KeepsTheErrorOfLostStepsThoughALaterCheckpointWorks) {
  StartWith({"a", "b", "c"}, kNoMutations);
  Steps(2);
  Steps(10, "grow");
  TellTake();  // Fails, so the actor loses its steps.
  log_.tells_steps = true;
  cluster_->Await(At("teller").TellMany("x", 1));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ErrorOfStep(""), HasSubstr("a checkpoint has failed"));
  EXPECT_EQ(ValueOf("x"), 1u);  // The told step has got a checkpoint, and stays.
}

// A fixture with the supervision directive kResume: an actor keeps its changes if a method fails.
// SetUp() stores the value 10, and then calls Step() three times. Each Step() adds 1, and these
// additions are not checkpointed yet.
class CheckpointedResumeTest : public CheckpointedTest {
 protected:
  CheckpointedResumeTest() : CheckpointedTest({.directive = Supervision::Directive::kResume}) {}

  void SetUp() override {
    StartWith({"a", "b", "c"}, kNoMutations);
    cluster_->Await(At("x").Add(10));
    Steps(3);
  }
};

TEST_P(CheckpointedResumeTest, KeepsItsStepsIfAStepFails) {
  EXPECT_EQ(ErrorOfStep("fail"), "told to fail");
  EXPECT_EQ(ValueOf("x"), 14u);
}

TEST_P(CheckpointedResumeTest, GoesBackIfAStepGetsTheErrorOfACheckpoint) {
  FailOneCheckpoint();
  EXPECT_THAT(ErrorOfStep(""), HasSubstr("a checkpoint has failed"));
  EXPECT_EQ(ValueOf("x"), 10u);
}

TEST_P(CheckpointedResumeTest, GoesBackIfAnotherMethodGetsTheErrorOfACheckpoint) {
  FailOneCheckpoint();
  EXPECT_THAT(ErrorOf(At("x").Add(1).AsPromise().ignoreResult()),
              HasSubstr("a checkpoint has failed"));
  EXPECT_EQ(ValueOf("x"), 10u);
}

TEST_P(CheckpointedResumeTest, SaysThatItGoesBackIfAStepAndItsTrialBothFail) {
  log_.save_fails = true;
  EXPECT_THAT(ErrorOfStep("fail"), HasSubstr("a checkpoint has failed"));
  EXPECT_EQ(ValueOf("x"), 10u);
}

TEST_P(CheckpointedResumeTest, GoesBackIfACallbackCannotSaveInAStep) {
  Steps(1);  // No trial follows the fifth step.
  log_.save_fails = true;
  EXPECT_NE(ErrorOfStep("keep"), "");
  EXPECT_EQ(ValueOf("x"), 10u);
}

// All nodes are told to end at the same time, so no node can hand over its shards.
class CheckpointedStopTest : public ClusterFixture {
 protected:
  CheckpointedStopTest() { registry_.Host<VaultActor>(); }

  Vault::Ref At(int key) { return client_->Get<Vault>(std::to_string(key)); }
  void StopAndStartAgain() {
    const auto names = cluster_->names();
    for (const auto& name : names) cluster_->Leave(name);
    ASSERT_TRUE(cluster_->RunUntil([&] {
      return std::ranges::none_of(names, [&](const auto& name) { return cluster_->has(name); });
    }));
    for (const auto& name : names) cluster_->Restart(name);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
};

TEST_P(CheckpointedStopTest, OfTheOnlyNodeLosesNothing) {
  Start({"a"});
  for (int i = 0; i < 5; ++i) cluster_->Await(At(0).Accrue(0));
  StopAndStartAgain();
  EXPECT_EQ(cluster_->Await(At(0).Balance()), 5u);
}

TEST_P(CheckpointedStopTest, OfAllNodesLosesNothingThoughAStepIsRunning) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 30; ++i) cluster_->Await(At(i % 6).Accrue(0));
  auto running = At(0).Accrue(3000).AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(100));
  StopAndStartAgain();
  EXPECT_EQ(cluster_->Await(kj::mv(running)), 6u);
  for (int i = 0; i < 6; ++i) EXPECT_EQ(cluster_->Await(At(i).Balance()), i == 0 ? 6u : 5u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, CheckpointedStopTest, ::testing::ValuesIn(SeedsOr(1, 3)));
INSTANTIATE_TEST_SUITE_P(Seeds, CheckpointedResumeTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, IdempotentTest, ::testing::ValuesIn(SeedsOr(1, 3)));
INSTANTIATE_TEST_SUITE_P(Seeds, CheckpointedTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
