// Tests of ClusterLog, CallRates and Findings, which make the texts and numbers about a cluster
// that people read on the dashboard and in `troupe top`.
#include "troupe/ops/status/cluster_log.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/ops/status/call_rates.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/top_screen.h"

namespace troupe {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

const absl::Time kNoon = absl::FromUnixSeconds(1'700'000'000);

// Returns a cluster map of the nodes a, b and c with the boot numbers 1 to 3, and six shards that
// have all their replicas.
ClusterState ThreeNodes() {
  ClusterState map;
  map.version = 1;
  map.cluster = {1, 2};
  map.config = {3, 0, 6};
  map.roles = {{kDefaultRole, 6, 2}};
  map.types = {{7, "Counter"}};
  for (const char* name : {"a", "b", "c"}) {
    NodeEntry node;
    node.name = name;
    node.boot = map.nodes.size() + 1;
    node.types = {7};
    map.nodes.push_back(node);
    map.voters.push_back({name, {}});
  }
  map.shards.resize(6);
  for (size_t i = 0; i < 6; ++i) {
    map.shards[i].primary = 1 + i % 3;
    map.shards[i].isr = {1, 2, 3};
  }
  return map;
}

// Returns `map` after c was marked down, and a and b have taken over its shards.
ClusterState WithoutC(ClusterState map) {
  ++map.version;
  map.nodes[2].state = NodeState::kDown;
  for (size_t i = 0; i < 6; ++i) {
    if (map.shards[i].primary == 3) map.shards[i].primary = i == 2 ? 1 : 2;
    map.shards[i].isr = {1, 2};
  }
  return map;
}

std::vector<std::string> TextsOf(const ClusterLog& log) {
  std::vector<std::string> out;
  for (const ClusterEvent& event : log.events()) out.push_back(event.text);
  return out;
}

SharedMap Share(const ClusterState& map) { return std::make_shared<const ClusterState>(map); }

TEST(ClusterLog, SaysWhoTakesOverFromADeadNode) {
  ClusterLog log;
  log.OnMap(Share(ThreeNodes()), kNoon);
  EXPECT_THAT(TextsOf(log), ElementsAre());
  ClusterState map = WithoutC(ThreeNodes());
  log.OnMap(Share(map), kNoon + absl::Seconds(1));
  log.OnMap(Share(ThreeNodes()), kNoon + absl::Seconds(2));  // An old map changes nothing.
  ++map.version;
  map.nodes[2].state = NodeState::kUp;
  map.nodes[2].boot = 4;
  log.OnMap(Share(map), kNoon + absl::Seconds(3));
  EXPECT_THAT(TextsOf(log),
              ElementsAre("c did not answer and was marked down: a took over 1 of its "
                          "shards, b took over 1",
                          "c was started again"));
  EXPECT_EQ(log.events().front().grade, Grade::kBad);
  EXPECT_EQ(log.events().front().at, kNoon + absl::Seconds(1));
}

TEST(ClusterLog, TellsAStopFromAFailure) {
  ClusterLog log;
  log.OnMap(Share(ThreeNodes()), kNoon);
  ClusterState map = WithoutC(ThreeNodes());
  map.nodes[2].will_return = true;
  log.OnMap(Share(map), kNoon);
  EXPECT_THAT(TextsOf(log), ElementsAre(testing::StartsWith("c was stopped")));
  EXPECT_EQ(log.events().back().grade, Grade::kWarning);
}

TEST(ClusterLog, SaysOnceThatTheMajorityIsLostAndThatItIsBack) {
  ClusterLog log;
  log.OnMap(Share(ThreeNodes()), kNoon);
  for (const uint64_t frozen : {0, 6, 6, 0, 0}) log.OnFrozenShards(frozen, kNoon);
  EXPECT_THAT(TextsOf(log),
              ElementsAre("The voters have lost their majority, so no write is served",
                          "A majority of the voters is back"));
}

TEST(ClusterLog, SaysThatAReplacedNodeIsForgotten) {
  ClusterLog log;
  ClusterState map = WithoutC(ThreeNodes());
  map.nodes[2].replaced = true;
  log.OnMap(Share(map), kNoon);
  ++map.version;
  map.nodes[2].state = NodeState::kLeft;
  log.OnMap(Share(map), kNoon);
  EXPECT_THAT(TextsOf(log), ElementsAre("c was replaced, and is forgotten"));
}

TEST(ClusterLog, CountsMovesTogetherThatFollowEachOtherClosely) {
  ClusterLog log;
  ClusterState map = ThreeNodes();
  log.OnMap(Share(map), kNoon);
  for (const ShardId id : {1, 2}) {
    ++map.version;
    map.shards[id].primary = 1;
    log.OnMap(Share(map), kNoon + absl::Seconds(id));
  }
  ++map.version;
  map.shards[4].primary = 1;
  log.OnMap(Share(map), kNoon + absl::Minutes(1));
  EXPECT_THAT(TextsOf(log), ElementsAre("a now serves 2 more shards", "a now serves 1 more shard"));
}

TEST(ClusterLog, KeepsTheNewestEvents) {
  ClusterLog log;
  ClusterState map = ThreeNodes();
  for (size_t i = 0; i < 2 * ClusterLog::kEventsMax; ++i) {
    ++map.version;
    map.nodes[0].state = i % 2 == 0 ? NodeState::kUp : NodeState::kDown;
    log.OnMap(Share(map), kNoon + absl::Seconds(i));
  }
  EXPECT_EQ(log.events().size(), ClusterLog::kEventsMax);
  EXPECT_EQ(log.events().back().at, kNoon + absl::Seconds(2 * ClusterLog::kEventsMax - 1));
}

NodeAnswer AnswerWith(const char* node, uint64_t boot, uint64_t quick, uint64_t slow) {
  NodeAnswer answer;
  answer.node = node;
  answer.boot = boot;
  answer.serving = 6;
  answer.members = {{"a", "alive"}, {"b", "alive"}, {"c", "alive"}};
  CallTotals& calls = answer.call_figures[7];
  calls.took[0] = quick;  // At most 0.1 ms.
  calls.took[9] = slow;   // From 50 to 100 ms.
  calls.unanswered = 3;
  return answer;
}

TEST(CallRates, CompareTheAnswersOfTwoSeconds) {
  CallRates rates;
  rates.OnAnswer(kNoon, AnswerWith("a", 1, 1000, 0));
  EXPECT_EQ(rates.OfAll().calls, 0) << "one answer says nothing about the speed";
  rates.OnAnswer(kNoon + absl::Seconds(2), AnswerWith("a", 1, 1180, 20));
  rates.OnAnswer(kNoon, AnswerWith("b", 2, 0, 0));
  rates.OnAnswer(kNoon + absl::Seconds(1), AnswerWith("b", 2, 0, 0));
  EXPECT_EQ(rates.OfNode("a").calls, 100);
  EXPECT_EQ(rates.OfAll().calls, 100);
  EXPECT_EQ(rates.ByType().at(7).unanswered, 6u);
  EXPECT_LT(rates.OfAll().median, absl::Milliseconds(0.1));
  EXPECT_GT(rates.OfAll().p99, absl::Milliseconds(50));
  // Node a has restarted, so its call counter has started again from 0. The drop in the counter
  // must give a rate of 0.
  rates.OnAnswer(kNoon + absl::Seconds(3), AnswerWith("a", 4, 5, 0));
  EXPECT_EQ(rates.OfAll().calls, 0);
}

NodeAnswer Silent(const char* node) {
  NodeAnswer answer;
  answer.node = node;
  answer.trouble = "no answer for 1 s";
  return answer;
}

std::string WorstOf(const ClusterState& map, const std::vector<NodeAnswer>& answers) {
  return FindingsOf(MakeStatusReport(map, answers)).front().text;
}

TEST(Findings, SayInOneSentenceWhatIsWrong) {
  const NodeAnswer a = AnswerWith("a", 1, 0, 0), b = AnswerWith("b", 2, 0, 0),
                   c = AnswerWith("c", 3, 0, 0);
  EXPECT_EQ(WorstOf(ThreeNodes(), {a, b, c}),
            "All is well: 3 nodes answer, and each of the 6 shards has 3 replicas");
  EXPECT_EQ(WorstOf(ThreeNodes(), {a, b, Silent("c")}), "c does not answer here")
      << "the others hear it, so it is not known that any call waits";
  const ClusterState down = WithoutC(ThreeNodes());
  EXPECT_EQ(WorstOf(down, {a, b, Silent("c")}),
            "c is down; all actors are served, but each shard has 2 of 3 replicas");
  NodeAnswer alone = a;
  alone.members["b"] = alone.members["c"] = "down";
  EXPECT_EQ(WorstOf(down, {alone, Silent("b"), Silent("c")}),
            "No write is served. b and c do not answer. Too few of the voters a, b and c are left "
            "to decide who takes "
            "over: start them again");
  ClusterState lost = down;
  lost.shards[1].state = ShardState::kLost;
  EXPECT_EQ(WorstOf(lost, {a, b, Silent("c")}),
            "1 shard lost all replicas of the actors' state: see `troupe recover`");
}

TEST(Findings, NameNodesThatDoNotHearEachOther) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0);
  a.members["c"] = "down";
  EXPECT_EQ(WorstOf(ThreeNodes(), {a, AnswerWith("b", 2, 0, 0), AnswerWith("c", 3, 0, 0)}),
            "a hears nothing from c, although all of them answer here");
  EXPECT_EQ(WorstOf(ThreeNodes(), {a, AnswerWith("b", 2, 0, 0), Silent("c")}),
            "c does not answer. Calls to 2 shards wait until it answers or other nodes take over")
      << "c is dead indeed";
}

Bug CrashOfC(absl::Time at) {
  return {.node = "c",
          .boot = 99,
          .cause = "SIGABRT",
          .unix_seconds = absl::ToUnixSeconds(at),
          .blame = CrashBlame::kNobody,
          .key = "",
          .place = ""};
}

TEST(Findings, DoNotBlameTheNetworkForANodeThatIsStartedAgain) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0);
  a.members["c"] = "down";
  a.clock = kNoon;
  NodeAnswer b = AnswerWith("b", 2, 0, 0);
  b.clock = kNoon;
  const auto blames_the_network = ::testing::HasSubstr("hears nothing");
  EXPECT_THAT(WorstOf(ThreeNodes(), {a, b, AnswerWith("c", 0, 0, 0)}),
              ::testing::Not(blames_the_network))
      << "the new process has not joined yet";
  ClusterState map = ThreeNodes();
  map.bugs = {CrashOfC(kNoon - absl::Seconds(2))};
  EXPECT_THAT(WorstOf(map, {a, b, AnswerWith("c", 3, 0, 0)}), ::testing::Not(blames_the_network));
  map.bugs = {CrashOfC(kNoon - absl::Minutes(5))};
  EXPECT_THAT(WorstOf(map, {a, b, AnswerWith("c", 3, 0, 0)}), blames_the_network);
}

TEST(Findings, BlameTheNetworkOnlyIfBothNodesHaveRunWithoutAPause) {
  for (const bool judge_has_paused : {false, true}) {
    NodeAnswer a = AnswerWith("a", 1, 0, 0), c = AnswerWith("c", 3, 0, 0);
    a.members["c"] = "down";
    (judge_has_paused ? a : c).steady_for = absl::Seconds(2);
    EXPECT_EQ(Summary(MakeStatusReport(ThreeNodes(), {a, AnswerWith("b", 2, 0, 0), c})),
              std::string("a sees c as down, and ") + (judge_has_paused ? "a" : "c") +
                  " has just started or was paused. That should pass within seconds.");
  }
}

TEST(Findings, NameAMethodThatFailsOnOneNodeHoweverManyCallsSucceedElsewhere) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0), b = AnswerWith("b", 2, 0, 0);
  const auto worst = [&](CallCounts of_a, CallCounts of_b) {
    a.methods[{7, "Counter.add"}] = {{}, of_a, "Counter/x: no luck"};
    b.methods[{7, "Counter.add"}].recent = of_b;
    ClusterState map = ThreeNodes();
    map.nodes[0].build = 0xbad;
    return FindingsOf(MakeStatusReport(map, {a, b, AnswerWith("c", 3, 0, 0)})).front();
  };
  EXPECT_EQ(worst({100, 9}, {100}).grade, Grade::kGood);
  EXPECT_EQ(worst({2, 2}, {100}).grade, Grade::kGood);
  EXPECT_EQ(worst({100, 100}, {100'000}).grade, Grade::kWarning);
  const Finding finding = worst({100, 100}, {200});
  EXPECT_EQ(finding.grade, Grade::kBad);
  EXPECT_EQ(finding.text,
            "100 of 100 calls of Counter.add on a (build 00000bad) have failed in the last 30 s. "
            "For example Counter/x: no luck");
  EXPECT_THAT(finding.advice, ::testing::HasSubstr("go back"));
}

TEST(Findings, CountTheCrashesOfTheLastHour) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0), b = AnswerWith("b", 2, 0, 0);
  NodeAnswer c = AnswerWith("c", 3, 0, 0);
  a.clock = b.clock = kNoon;
  c.clock = kNoon + absl::Hours(100);  // One wrong clock changes nothing.
  ClusterState map = ThreeNodes();
  for (const int minutes : {61, 59, 3})
    map.bugs.push_back(CrashOfC(kNoon - absl::Minutes(minutes)));
  EXPECT_EQ(WorstOf(map, {a, b, c}),
            "2 crashes in the last hour. The last, 3 min ago: An unknown fault has crashed node c "
            "(SIGABRT)");
}

TEST(Findings, DoNotBlameANodeForWhatOnlyADownOneSays) {
  ClusterState map = ThreeNodes();
  map.nodes[2].state = NodeState::kDown;
  NodeAnswer c = AnswerWith("c", 3, 0, 0);
  c.troubles["a"] = "is much slower";
  EXPECT_THAT(WorstOf(map, {AnswerWith("a", 1, 0, 0), AnswerWith("b", 2, 0, 0), c}),
              ::testing::StartsWith("c runs, but the cluster has marked it down"));
}

TEST(Findings, SayWhatASlowNodeKnowsItself) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0), c = AnswerWith("c", 3, 0, 0);
  a.troubles["c"] = "is much slower";
  c.notice = "its disk is full";
  EXPECT_THAT(WorstOf(ThreeNodes(), {a, AnswerWith("b", 2, 0, 0), c}),
              ::testing::StartsWith("c is much slower; it reports that its disk is full"));
}

TEST(Findings, NameTheCodeThatBlocksANodeWhichWasCalledBack) {
  ClusterState map = ThreeNodes();
  map.bugs.push_back(
      {.node = "c", .boot = 3, .number = 1, .cause = "", .key = "k", .place = "spin"});
  EXPECT_THAT(WorstOf(map, {AnswerWith("a", 1, 0, 0), AnswerWith("b", 2, 0, 0)}),
              ::testing::HasSubstr("has blocked a worker of node c, which stays because"));
}

TEST(Findings, NameActorsInTrouble) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0);
  a.suspended = 2;
  a.long_turns = {{"add of Counter/x", absl::Seconds(5)}, {"add of Counter/y", absl::Seconds(9)}};
  const auto findings = FindingsOf(
      MakeStatusReport(ThreeNodes(), {a, AnswerWith("b", 2, 0, 0), AnswerWith("c", 3, 0, 0)}));
  ASSERT_EQ(findings.size(), 2u);
  EXPECT_EQ(findings[0].text, "2 actors are suspended");
  EXPECT_EQ(findings[1].text, "add of Counter/y has been running for 9 s");
}

TEST(TopScreen, FitsAnyWidth) {
  NodeAnswer a = AnswerWith("a", 1, 0, 0);
  a.notice = "a long word: " + std::string(70, 'x') + "\x1b[2J";
  CallRates rates;
  for (const int second : {0, 1}) {
    rates.OnAnswer(kNoon + absl::Seconds(second), AnswerWith("a", 1, 500 * second, 0));
  }
  ClusterLog log;
  log.OnMap(Share(ThreeNodes()), kNoon);
  log.OnMap(Share(WithoutC(ThreeNodes())), kNoon);
  const auto report =
      MakeStatusReport(WithoutC(ThreeNodes()), {a, AnswerWith("b", 2, 0, 0), Silent("c")});
  const auto draw = [&](size_t columns, size_t rows, Paint paint) {
    return ToScreen(report, rates, log, kNoon + absl::Seconds(3), {columns, rows, paint});
  };
  EXPECT_THAT(
      draw(100, 50, Paint::kPlain),
      AllOf(HasSubstr("c is down; all actors are served, but each shard has 2 of 3 replicas"),
            HasSubstr("500 calls/s"), HasSubstr("\nCounter "),
            HasSubstr("3 s ago  c did not answer and was marked down"), Not(HasSubstr("\x1b"))));
  EXPECT_THAT(draw(100, 50, Paint::kColours), HasSubstr("\x1b[31m"));
  for (const size_t columns : {1, 10, 33, 80}) {
    const std::string text = draw(columns, 12, Paint::kPlain);
    size_t lines = 0;
    for (size_t begin = 0; begin < text.size(); ++lines) {
      const size_t end = text.find('\n', begin);
      EXPECT_LE(end - begin, columns);
      begin = end + 1;
    }
    EXPECT_LE(lines, 12u);
  }
}

}  // namespace
}  // namespace troupe
