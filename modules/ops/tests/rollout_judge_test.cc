// Tests of RolloutJudge: a rolling restart stops at a bad build, and at nothing else.
#include "troupe/ops/status/rollout_judge.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Optional;

// Three nodes with build 1, of which a coordinates.
class RolloutJudgeTest : public ::testing::Test {
 protected:
  RolloutJudgeTest() {
    report_.coordinator = "a";
    for (const char* name : {"a", "b", "c"}) {
      NodeRow& node = report_.nodes.emplace_back();
      node.name = name;
      node.state = "up";
      Start(node, 1);
    }
  }

  void Start(NodeRow& node, uint64_t build) {
    node.answer = {};
    node.boot = node.answer.boot = ++boots_;
    node.build = build;
    node.keeps_crashing = false;
  }
  void Restart(RolloutJudge& judge, NodeRow& node, uint64_t build) {
    judge.OnEnding(node);
    Start(node, build);
    ASSERT_EQ(judge.FindCrash(report_), std::nullopt);
    judge.OnBack(report_);
  }
  void Answer(NodeRow& node, CallCounts counts, const char* method = "Shop.buy") {
    MethodCalls& calls = node.answer.methods[{7, method}];
    calls.recent += counts;
    calls.totals.took[0] += counts.calls;
    calls.totals.failed += counts.failed;
    calls.totals.refused += counts.refused;
  }
  void Crash(const NodeRow& node) {
    report_.crashes.push_back(
        {node.name, {}, {}, node.name + " has crashed", node.boot, node.build});
  }
  NodeRow& a() { return report_.nodes[0]; }
  NodeRow& b() { return report_.nodes[1]; }
  NodeRow& c() { return report_.nodes[2]; }

  StatusReport report_;
  Boot boots_ = 0;
};

TEST_F(RolloutJudgeTest, StopsAtARareMethodThatBeginsToFail) {
  Answer(a(), {100'000});
  RolloutJudge judge(report_);
  EXPECT_THAT(judge.Order(), ElementsAre("b", "c", "a"));
  Restart(judge, b(), 2);
  Answer(b(), {100'000});
  Answer(b(), {2, 2}, "Shop.refund");
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  Answer(b(), {1, 1}, "Shop.refund");
  EXPECT_THAT(judge.FindHarm(report_),
              Optional(HasSubstr("3 of 3 calls of Shop.refund have failed")));
}

TEST_F(RolloutJudgeTest, GoesOnAtTheUsualErrorsWhereverTheirActorRuns) {
  Answer(a(), {1000, 600});
  Answer(c(), {2000, 0});
  RolloutJudge judge(report_);
  Restart(judge, b(), 2);
  Answer(b(), {10, 6});
  Answer(c(), {10, 0});
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt) << "6 of 20 may be chance";
  Answer(b(), {300, 190});
  Answer(c(), {600, 0});
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  Answer(b(), {300, 300});
  EXPECT_NE(judge.FindHarm(report_), std::nullopt);
}

TEST_F(RolloutJudgeTest, CountsRefusalsOnlyOnceTheNodeIsBack) {
  RolloutJudge judge(report_);
  judge.OnEnding(b());
  Start(b(), 2);
  Answer(a(), {50, 0, 50});
  Answer(b(), {50, 0, 50});
  judge.OnBack(report_);
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  Answer(b(), {50, 0, 50});
  EXPECT_THAT(judge.FindHarm(report_), Optional(HasSubstr("refused or timed out")));
}

TEST_F(RolloutJudgeTest, StopsAtTheFirstCrashAndAtAnEndWithoutARecord) {
  RolloutJudge judge(report_);
  Restart(judge, b(), 2);
  const StatusReport well = report_;
  Crash(b());
  EXPECT_EQ(judge.FindCrash(report_), "b has crashed");
  report_ = well;
  Crash(c());
  EXPECT_EQ(judge.FindCrash(report_), "c has crashed") << "b may have written what c cannot read";
  report_ = well;
  Start(b(), 2);
  EXPECT_THAT(judge.FindCrash(report_), Optional(HasSubstr("b has exited again")));
}

TEST_F(RolloutJudgeTest, LetsACureReachNodesThatStillCrash) {
  Crash(a());
  Start(a(), 1);
  RolloutJudge judge(report_);
  Restart(judge, b(), 2);
  Crash(c());
  EXPECT_EQ(judge.FindCrash(report_), std::nullopt);
}

TEST_F(RolloutJudgeTest, TakesBadNodesBackFirstButDoesNotTakeTheirErrorsForUsual) {
  a().build = c().build = 2;
  Answer(a(), {100, 100});
  Answer(b(), {100});
  report_.failing = {{"Shop.buy", {"a"}, {100, 100}, ""}};
  RolloutJudge judge(report_);
  EXPECT_THAT(judge.Order(), ElementsAre("c", "a", "b"));
  Restart(judge, c(), 1);
  Answer(a(), {100, 100});
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  Restart(judge, a(), 2);  // Its program was not replaced.
  Answer(a(), {30, 30});
  Answer(b(), {60});
  EXPECT_NE(judge.FindHarm(report_), std::nullopt);
}

TEST_F(RolloutJudgeTest, StopsAtABuildThatIsQuietOnlyBecauseItGetsNoPrimaries) {
  RolloutJudge judge(report_);
  Restart(judge, b(), 2);
  b().keeps_crashing = true;
  EXPECT_THAT(judge.FindCrash(report_), Optional(HasSubstr("which keeps crashing")));
}

TEST_F(RolloutJudgeTest, StopsAtTheFirstStuckWorkflowOrDeadLetterOfAServiceThatHadNone) {
  Answer(a(), {100'000});
  RolloutJudge judge(report_);
  EXPECT_FALSE(judge.NeedsPresentRates());
  Restart(judge, b(), 2);
  Answer(a(), {100'000});
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  c().answer.new_dead_letters = 1;
  EXPECT_THAT(judge.FindHarm(report_), Optional(HasSubstr("more dead letters")));
  c().answer.workflows["Shop.order"].got_stuck = 1;
  EXPECT_THAT(judge.FindHarm(report_), Optional(HasSubstr("workflows of Shop.order get stuck")));
}

TEST_F(RolloutJudgeTest, StopsAtFailingWorkflowsOnlyIfTheyFailMoreOftenThanJustBefore) {
  WorkflowCounts& on_a = a().answer.workflows["Shop.order"];
  on_a = {.ended = 100'000, .failed = 50};
  RolloutJudge judge(report_);
  ASSERT_TRUE(judge.NeedsPresentRates());
  on_a = {.ended = 100'100, .failed = 70};  // A provider has had trouble for some minutes.
  judge.OnPresentRates(report_);
  Restart(judge, b(), 2);
  b().answer.workflows["Shop.order"] = {.ended = 100, .failed = 22};
  EXPECT_EQ(judge.FindHarm(report_), std::nullopt);
  b().answer.workflows["Shop.order"] = {.ended = 200, .failed = 122};
  EXPECT_THAT(judge.FindHarm(report_), Optional(HasSubstr("workflows of Shop.order have failed")));
}

TEST_F(RolloutJudgeTest, StopsIfMostCallsOfAMethodGetMuchSlower) {
  const auto took = [](NodeRow& node, const char* method, absl::Duration time, int calls) {
    while (calls-- > 0) node.answer.methods[{7, method}].totals.Note(time);
  };
  took(a(), "Shop.buy", absl::Milliseconds(5), 1000);
  took(a(), "Shop.report", absl::Seconds(2), 100);
  RolloutJudge judge(report_);
  Restart(judge, b(), 2);
  took(b(), "Shop.report", absl::Seconds(4), 100);
  took(b(), "Shop.buy", absl::Milliseconds(20), 10);
  took(b(), "Shop.buy", absl::Milliseconds(4400), 5);
  EXPECT_EQ(judge.FindSlowness(report_), std::nullopt);
  took(b(), "Shop.buy", absl::Milliseconds(4400), 5);
  EXPECT_EQ(judge.FindSlowness(report_),
            "on b, 10 of 20 calls of Shop.buy have taken more than 0.05 s, but 0 of 1000 before");
}

TEST_F(RolloutJudgeTest, TakesBackFirstANodeThatFindsItsBuildWorse) {
  c().build = 2;
  c().answer.worsening = "more dead letters arise";
  RolloutJudge judge(report_);
  EXPECT_THAT(judge.Order(), ElementsAre("c", "b", "a"));
}

}  // namespace
}  // namespace troupe
