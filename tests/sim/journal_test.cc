// Tests of the calls for which methods wait, and of their journals (docs/channels.md C9 to C13).
#include "mutating.h"
#include "neighbor_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

class JournalTest : public NeighborFixture {
 protected:
  void StartAnew(const ReplicaMutations& mutations = kNoMutations) {
    cluster_ = nullptr;
    log_ = {};
    StartWith({"a", "b", "c", "d", "e"}, mutations);
  }
  std::string NodeOf(const std::string& key) { return cluster_->PrimaryOf(IdOf(key)); }
};

TEST_P(JournalTest, ARepeatedMethodSendsNothingTwiceAndLeavesNothingBehind) {
  for (const std::string callee : {"{s}b", "elsewhere"}) {
    StartAnew();
    log_.add_many_waits = absl::Seconds(2);
    auto adding = Begin(At("{s}a").AddMany(callee, 300));
    ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added[callee] >= 150; }));
    cluster_->Run(absl::Milliseconds(5));
    EXPECT_GE(Logged(Letter::Kind::kStep), 150u);
    cluster_->Kill(NodeOf("{s}a"));
    EXPECT_EQ(cluster_->Await(kj::mv(adding)), 300u);
    EXPECT_EQ(ValueOf(callee), 300u);
    cluster_->Run(absl::Seconds(2));
    EXPECT_EQ(Logged(Letter::Kind::kStep) + Logged(Letter::Kind::kAnswer), 0u);
  }
}

TEST_P(JournalTest, ARepeatedMethodHearsItsAnswersInTheSameOrder) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.replay_unordered = without});
    auto racing = Begin(At("racer").Race("slow", "fast", "report"));
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(NodeOf("racer"));
    EXPECT_THAT(ErrorOf(kj::mv(racing)),
                ::testing::HasSubstr(without ? "RetryMismatch" : "no error"));
    EXPECT_EQ(ValueOf("report"), 2u);
  }
}

TEST_P(JournalTest, AToldCallThatIsRepeatedMakesItsCallsOnce) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.attempt_forgotten = without});
    log_.take_adds_to = "account";
    log_.refusals[1] = 12;
    cluster_->Await(At("teller").TellMany("taker", 1));
    cluster_->Run(absl::Seconds(4));
    cluster_->Kill(NodeOf("taker"));
    ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken == 1; }));
    EXPECT_EQ(ValueOf("account") > 1, without);
  }
}

TEST_P(JournalTest, BothCallerAndCalleeFailOverWhileTheyWait) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  auto done = Begin(At("caller").AddAndReport(callee, "report"));
  cluster_->Run(absl::Milliseconds(3100));
  cluster_->Kill(NodeOf("caller"));
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added.contains("report"); }));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(NodeOf(callee));
  EXPECT_EQ(cluster_->Await(At(callee).Add(10)), 11u);
  EXPECT_EQ(ErrorOf(kj::mv(done)), "no error");
  EXPECT_EQ(ValueOf("report"), 1u);
}

TEST_P(JournalTest, ReadsAndChangesOfOneCallerKeepTheirOrder) {
  StartAnew();
  for (const std::string& callee : {std::string("{s}b"), FarFrom("{s}a")}) {
    EXPECT_EQ(cluster_->Await(At("{s}a").LookAndAdd(callee)), 0u);
    EXPECT_EQ(cluster_->Await(At("{s}a").AddAndLook(callee)), 2u);
  }
}

TEST_P(JournalTest, ACallThatIsLateOnItsWayDoesNotRun) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  cluster_->Cut(NodeOf("caller"), NodeOf(callee));
  EXPECT_NE(ErrorOf(At("caller").WithDeadline(absl::Milliseconds(100)).Pass(callee, "report")),
            "no error");
  cluster_->Run(absl::Milliseconds(50));
  cluster_->Heal();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(ValueOf(callee), 0u);
  EXPECT_EQ(Logged(Letter::Kind::kAsk), 0u);
}

TEST_P(JournalTest, AFailoverDoesNotGiveAWaitingCallMoreTime) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  auto blocking = Begin(At(callee).ReportSlowly("report"));  // For 2 s, and again after the kill.
  auto waiting = Begin(At("caller").WithDeadline(absl::Seconds(3)).Pass(callee, "other"));
  cluster_->Run(absl::Milliseconds(1800));
  cluster_->Kill(NodeOf(callee));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(ValueOf(callee), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, JournalTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
