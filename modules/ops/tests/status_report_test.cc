// Tests of StatusReport: what it counts, and what it shows to people and to programs.
#include "troupe/ops/status/status_report.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/ops/status/findings.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::Pair;

// Returns a cluster map of three nodes with the boot numbers 1 to 3, and four shards that have all
// their replicas.
ClusterState Cluster() {
  ClusterState map;
  map.version = 7;
  map.cluster = {1, 2};
  map.config = {3, 0, 4};
  map.roles = {{kDefaultRole, 4, 2}};
  for (const char* name : {"a", "b", "c"}) {
    NodeEntry node;
    node.name = name;
    node.boot = map.nodes.size() + 1;
    node.addresses = {std::string("127.0.0.1:710") + std::to_string(node.boot)};
    node.types = {7};
    map.nodes.push_back(node);
    map.voters.push_back({name, {}});
  }
  map.types = {{7, "Counter"}};
  map.shards.resize(4);
  for (size_t i = 0; i < 4; ++i) {
    map.shards[i].primary = 1 + i % 3;
    map.shards[i].isr = {1, 2, 3};
  }
  return map;
}

NodeAnswer AnswerOf(const char* node) {
  NodeAnswer answer;
  answer.node = node;
  answer.coordinator = "b";
  answer.map_version = 7;
  answer.actors = 10;
  answer.serving = 4;
  answer.members = {{"a", "alive"}, {"b", "alive"}, {"c", "alive"}};
  return answer;
}

std::vector<NodeAnswer> Answers() { return {AnswerOf("a"), AnswerOf("b"), AnswerOf("c")}; }

TEST(StatusReport, CountsWhatEachNodeHas) {
  auto report = MakeStatusReport(Cluster(), Answers());
  ASSERT_EQ(report.nodes.size(), 3u);
  EXPECT_EQ(report.nodes[0].primaries, 2u);
  EXPECT_EQ(report.nodes[1].primaries, 1u);
  EXPECT_EQ(report.nodes[1].replicas, 4u);
  EXPECT_EQ(report.nodes[2].answer.actors, 10u);
  EXPECT_EQ(report.coordinator, "b");
  EXPECT_THAT(report.isr_sizes, ElementsAre(Pair(3, 4)));
  EXPECT_TRUE(report.healthy());
}

TEST(StatusReport, IsNotHealthyUntilEachPrimaryServes) {
  auto answers = Answers();
  answers[0].serving = 1;  // Of its two shards.
  const auto report = MakeStatusReport(Cluster(), answers);
  EXPECT_FALSE(report.healthy());
  EXPECT_EQ(Summary(report), "1 shard is starting.");
  EXPECT_THAT(ToTable(report, Paint::kPlain), HasSubstr("health   1 that are starting"));
}

// ---- Summary(): what is wrong, since when, and what would help

StatusReport WithoutNodeB() {
  auto map = Cluster();
  map.nodes[1].state = NodeState::kDown;
  for (auto& shard : map.shards) {
    shard.primary = 1;
    shard.isr = {1, 3};
  }
  auto answers = Answers();
  answers[1].trouble = "connection refused";
  answers[0].events = {{absl::Seconds(75), "b", "b did not answer and was marked down", true}};
  return MakeStatusReport(map, answers);
}

TEST(Summary, SaysThatTooFewNodesAreLeftForChangesEvenIfNoCallWaits) {
  auto map = Cluster();
  map.nodes[1].state = NodeState::kDown;
  map.nodes[2].state = NodeState::kLeft;
  map.voters.resize(1);
  for (auto& shard : map.shards) shard.isr = {shard.primary = 1};
  const auto report = MakeStatusReport(map, {AnswerOf("a")});
  EXPECT_FALSE(report.healthy());
  EXPECT_THAT(Summary(report), HasSubstr("The actors of 4 shards cannot be changed"));
  EXPECT_EQ(FindingsOf(report).front().grade, Grade::kBad);
  for (const Finding& finding : FindingsOf(report))
    EXPECT_THAT(finding.text, Not(HasSubstr("all actors are served")));
}

TEST(Summary, SaysSinceWhenANodeIsDownAndWhatToDo) {
  EXPECT_EQ(
      Summary(WithoutNodeB()),
      "b is down; all actors are served, but each shard has 2 of 3 replicas (for 75 s). Start it "
      "again, on the same or another machine, with an empty directory if a disk is gone. Only to "
      "make the cluster smaller: `troupe remove-node b`.");
  EXPECT_THAT(ToTable(WithoutNodeB(), Paint::kPlain), testing::StartsWith("b is down"));
}

// The voters a, b and c decide about the cluster. Node b was marked down first, then c died. Node a
// alone is no majority, so it cannot decide anything.
TEST(Summary, SaysWhenTooFewNodesAreLeftToDecide) {
  auto map = Cluster();
  map.nodes[1].state = NodeState::kDown;
  for (auto& shard : map.shards) {
    shard.primary = 3;
    shard.isr = {1, 3};
  }
  auto answers = Answers();
  answers[1].trouble = answers[2].trouble = "connection refused";
  // As long as a hears them, only this program may be cut off from them.
  EXPECT_THAT(Summary(MakeStatusReport(map, answers)), testing::Not(HasSubstr("Too few")));
  answers[0].members["b"] = answers[0].members["c"] = "down";
  EXPECT_EQ(Summary(MakeStatusReport(map, answers)),
            "No write is served. b and c do not answer. Too few of the voters a, b and c are left "
            "to decide who takes "
            "over: start them again. If a node runs but does not answer, look at the network.");
}

// Returns the answers in which a misses b and c, and sees them as `seen`.
std::vector<NodeAnswer> OnlyAAnswers(const char* seen) {
  auto answers = Answers();
  answers[1].members.clear();
  answers[2].members.clear();
  answers[1].trouble = answers[2].trouble = "refused";
  answers[0].members["b"] = answers[0].members["c"] = seen;
  return answers;
}

TEST(Summary, CountsTheShardsThatStillServeWritesWithoutAMajority) {
  auto map = Cluster();
  map.roles[0].min_isr = 1;
  map.shards[0].isr = {1};
  EXPECT_THAT(Summary(MakeStatusReport(map, OnlyAAnswers("down"))),
              testing::StartsWith("No write is served in 3 of the 4 shards. b and c do not"));
}

TEST(Summary, NoOtherFindingUnderstatesTheLossOfTheMajority) {
  auto map = Cluster();
  map.shards[0].isr = {1, 2};
  auto answers = OnlyAAnswers("down");
  answers[0].stalled = {{3, absl::Seconds(5)}};
  EXPECT_EQ(FindingsOf(MakeStatusReport(map, answers)).size(), 1u);
}

TEST(Summary, SaysThatNoWriteIsServedIfAllNodesAnswerHereButNotEachOther) {
  auto answers = Answers();
  answers[0].is_stranded = true;
  EXPECT_FALSE(MakeStatusReport(Cluster(), answers).stands_still);
  for (NodeAnswer& answer : answers) {
    answer.is_stranded = true;
    for (auto& [name, state] : answer.members) state = name == answer.node ? "alive" : "down";
  }
  EXPECT_THAT(Summary(MakeStatusReport(Cluster(), answers)),
              testing::StartsWith("No write is served. No majority of the voters a, b and c"));
}

TEST(Summary, DoesNotAdviseToStartNodesThatRun) {
  auto answers = OnlyAAnswers("starting");
  std::string summary = Summary(MakeStatusReport(Cluster(), answers));
  EXPECT_THAT(summary, HasSubstr("No write is served. b and c run, but have not joined."));
  EXPECT_THAT(summary, Not(HasSubstr("again")));
  answers[0].members["c"] = "down";
  EXPECT_THAT(Summary(MakeStatusReport(Cluster(), answers)), HasSubstr(": start c again"));

  auto report = WithoutNodeB();
  report.nodes[1].seen = "starting";
  for (const uint64_t waiting : {0, 1}) {
    report.no_primary = waiting;
    summary = Summary(report);
    EXPECT_THAT(summary, HasSubstr("b runs, but has not joined"));
    EXPECT_THAT(summary, Not(HasSubstr("again")));
  }
}

// `troupe status` takes its exit code from this grade.
Grade GradeOf(const ClusterState& map, const std::vector<NodeAnswer>& answers) {
  return FindingsOf(MakeStatusReport(map, answers)).front().grade;
}

TEST(Summary, IsBadOnceTooFewDisksHaveRoom) {
  auto map = Cluster();
  map.roles[0].durable = true;
  auto answers = Answers();
  map.nodes[0].disk_is_low = true;
  EXPECT_NE(GradeOf(map, answers), Grade::kBad) << "two replicas have room";
  answers[1].disk_is_low = true;
  EXPECT_EQ(GradeOf(map, answers), Grade::kBad);
  EXPECT_THAT(Summary(MakeStatusReport(map, answers)),
              HasSubstr("nearly full on a and b, so 4 shards refuse calls that make actors grow"));
  map.roles[0].durable = false;
  EXPECT_NE(GradeOf(map, answers), Grade::kBad);
}

TEST(Summary, IsBadWhileTheMemoryOfAReplicaIsFull) {
  auto answers = Answers();
  answers[2].memory_is_full = true;
  auto map = Cluster();
  EXPECT_EQ(GradeOf(map, answers), Grade::kBad);
  for (auto& shard : map.shards) shard.isr = {shard.primary = 1, 2};
  EXPECT_NE(GradeOf(map, answers), Grade::kBad);
}

TEST(Summary, IsBadWhileRecordsAreDamagedOnAllNodes) {
  auto answers = Answers();
  answers[1].notice = "Counter/x is damaged";
  EXPECT_EQ(GradeOf(Cluster(), answers), Grade::kWarning);
  answers[1].losses = 1;
  EXPECT_EQ(GradeOf(Cluster(), answers), Grade::kBad);
  EXPECT_EQ(Summary(MakeStatusReport(Cluster(), answers)), "b: Counter/x is damaged.");
}

TEST(Summary, IsBadWhileWritesWouldWaitForAReplicaThatCatchesUp) {
  auto map = Cluster();
  map.shards[0].isr = {1};
  map.shards[0].learners = {2};
  EXPECT_EQ(GradeOf(map, Answers()), Grade::kBad);
}

TEST(Summary, NamesNodesThatKeepBeingKilledButNotOneLossOfPower) {
  auto answers = Answers();
  for (NodeAnswer& answer : answers) answer.figures.recent_kills = 1;
  EXPECT_EQ(GradeOf(Cluster(), answers), Grade::kGood);
  answers[1].figures.recent_kills = 2;
  EXPECT_THAT(Summary(MakeStatusReport(Cluster(), answers)),
              HasSubstr("a, b and c were killed 4 times in the last hour"));
}

TEST(Summary, NamesTheWorstProblemFirst) {
  auto report = WithoutNodeB();
  report.no_primary = 1;
  EXPECT_THAT(Summary(report), HasSubstr("The actors of 1 shard cannot be called, because their "
                                         "replicas are on nodes that are down: start b again."));
  report.lost = 4;
  EXPECT_THAT(Summary(report), HasSubstr("4 shards lost all replicas of the actors' state"));
}

// ---- The table and the JSON

TEST(StatusReport, NodeWithoutAllReplicasIsNotHealthy) {
  auto map = Cluster();
  map.shards[0].isr = {1, 2};
  map.shards[0].learners = {3};
  auto report = MakeStatusReport(map, Answers());
  EXPECT_FALSE(report.healthy());
  EXPECT_EQ(report.under_replicated, 1u);
  EXPECT_EQ(report.nodes[2].learners, 1u);
  EXPECT_THAT(report.isr_sizes, ElementsAre(Pair(2, 1), Pair(3, 3)));
  EXPECT_THAT(ToTable(report, Paint::kPlain), HasSubstr("1 with too few replicas"));
  EXPECT_THAT(Summary(report), HasSubstr("1 shard has too few replicas"));
}

TEST(StatusReport, TwoNodesCanHaveNoMoreThanTwoReplicas) {
  auto map = Cluster();
  map.nodes[2].state = NodeState::kDown;
  for (auto& shard : map.shards) {
    shard.primary = 1;
    shard.isr = {1, 2};
  }
  auto report = MakeStatusReport(map, Answers());
  EXPECT_TRUE(report.shards_are_whole());
  EXPECT_FALSE(report.healthy()) << "a node is missing";
  EXPECT_THAT(ToTable(report, Paint::kPlain), HasSubstr("with 2 of 3 replicas"));
}

TEST(StatusReport, LostShardsAndThoseWithoutAPrimaryAreSaid) {
  auto map = Cluster();
  map.shards[0].state = ShardState::kLost;
  map.shards[0].primary = 0;
  map.shards[0].isr = {};
  map.shards[1].state = ShardState::kNoPrimary;
  map.shards[1].primary = 0;
  auto report = MakeStatusReport(map, Answers());
  EXPECT_FALSE(report.healthy());
  EXPECT_THAT(ToTable(report, Paint::kPlain), HasSubstr("1 LOST, 1 without a primary"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"no_primary\":1,\"lost\":1"));
}

// Two nodes report that shards 1 and 3 do not answer, although the cluster map shows no problem.
TEST(StatusReport, ShardsThatAnswerNobodyAreNamed) {
  auto answers = Answers();
  answers[0].stalled = {{3, absl::Milliseconds(1400)}};
  answers[2].stalled = {{1, absl::Seconds(2)}};
  const auto report = MakeStatusReport(Cluster(), answers);
  EXPECT_FALSE(report.healthy());
  const std::string table = ToTable(report, Paint::kPlain);
  EXPECT_THAT(table, HasSubstr("health   2 that answer nobody"));
  EXPECT_THAT(table, HasSubstr("stalled  1 3  (for up to 2.0 s: their primaries wait for "));
  EXPECT_THAT(ToJson(report), HasSubstr("\"stalled_shards\":[1,3]"));
}

TEST(StatusReport, WorstViewOfAMemberIsShown) {
  auto answers = Answers();
  answers[1].members["c"] = "suspect";
  auto report = MakeStatusReport(Cluster(), answers);
  EXPECT_EQ(report.nodes[2].seen, "suspect");
  EXPECT_EQ(report.nodes[0].seen, "alive");
}

TEST(StatusReport, NodeThatDoesNotAnswerIsNamedWithTheReason) {
  auto answers = Answers();
  answers[2] = NodeAnswer();
  answers[2].node = "c";
  answers[2].trouble = "connection \"refused\"";
  auto report = MakeStatusReport(Cluster(), answers);
  EXPECT_THAT(ToTable(report, Paint::kPlain),
              HasSubstr("no answer from c: connection \"refused\""));
  EXPECT_THAT(ToJson(report),
              HasSubstr("\"answered\":false,\"trouble\":\"connection \\\"refused\\\"\""));
}

// The cluster map is from a time when a majority of the voters was alive, so it still lists all
// nodes as UP.
TEST(StatusReport, IsNotHealthyWhenThoseWhoHoldTheReplicasAreGone) {
  auto answers = Answers();
  for (size_t i : {1, 2}) {
    answers[i] = NodeAnswer();
    answers[i].node = i == 1 ? "b" : "c";
    answers[i].trouble = "connection refused";
  }
  answers[0].members["b"] = answers[0].members["c"] = "down";
  const auto report = MakeStatusReport(Cluster(), answers);
  EXPECT_FALSE(report.healthy());
  EXPECT_TRUE(report.stands_still);
  EXPECT_THAT(ToTable(report, Paint::kPlain),
              HasSubstr("stalled  0 1 2 3  (too few of their replicas are there)\n"
                        "health   4 that answer nobody"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"stalled_shards\":[0,1,2,3]"));
  EXPECT_THAT(
      ToTable(report, Paint::kPlain),
      HasSubstr("nodes that the cluster map shows as up, but that do not answer: b c; without a "
                "majority of the voters nothing is decided"));
}

// Nodes that are told to end at the same time can all have themselves marked down before they do.
TEST(StatusReport, SaysThatTheMajorityIsGoneAlsoIfItsVotersAreDown) {
  auto map = Cluster();
  auto answers = Answers();
  for (size_t i : {1, 2}) {
    map.nodes[i].state = NodeState::kDown;
    answers[i] = NodeAnswer();
    answers[i].node = map.nodes[i].name;
    answers[i].trouble = "connection refused";
    answers[0].members.erase(map.nodes[i].name);
  }
  for (ShardEntry& shard : map.shards) {
    shard.primary = 1;
    shard.isr = {1};
  }
  EXPECT_EQ(Summary(MakeStatusReport(map, answers)),
            "No write is served. b and c do not answer. Too few of the voters a, b and c are left "
            "to decide who takes "
            "over: start them again. If a node runs but does not answer, look at the network.");
}

TEST(StatusReport, DoesNotTakeNodesForDeadThatOnlyThisProgramCannotReach) {
  auto answers = Answers();
  for (NodeAnswer& answer : answers) {
    answer.members.clear();
    answer.trouble = "connection refused";
    const auto report = MakeStatusReport(Cluster(), answers);
    EXPECT_FALSE(report.healthy());
    EXPECT_FALSE(report.stands_still);
    EXPECT_TRUE(report.unled.empty());
  }
  EXPECT_THAT(Summary(MakeStatusReport(Cluster(), answers)),
              HasSubstr("No node answers here, so the state of the cluster is unknown"));
}

TEST(StatusReport, SuspendedActorsAreCountedAndNamed) {
  auto answers = Answers();
  EXPECT_THAT(ToTable(MakeStatusReport(Cluster(), answers), Paint::kPlain),
              Not(HasSubstr("suspended")));
  answers[1].suspended = 20;
  answers[1].suspended_actors = {"Counter/x: a timer failed: \"why\""};
  const auto report = MakeStatusReport(Cluster(), answers);
  const std::string table = ToTable(report, Paint::kPlain);
  EXPECT_THAT(
      table,
      HasSubstr("suspended actors: 20 (correct the error that each reports; `troupe resume` "));
  EXPECT_THAT(table, HasSubstr("  Counter/x: a timer failed: \"why\", on b\n  ...\n"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"suspended\":20,\"suspended_actors\":"
                                        "[\"Counter/x: a timer failed: \\\"why\\\"\"]"));
}

TEST(StatusReport, ShowsWhatNodesHostAndWhatNoNodeHostsAnyMore) {
  auto map = Cluster();
  map.types = {{7, "Counter"}, {8, "Word"}, {9, "Old"}};
  map.nodes[1].types = {7, 8};
  map.nodes[2].types = {};
  for (auto& shard : map.shards) {
    shard.isr = {1, 2};
    shard.primary = 2;
  }
  const auto report = MakeStatusReport(map, Answers());
  EXPECT_TRUE(report.healthy()) << "only two nodes can hold replicas";
  const std::string table = ToTable(report, Paint::kPlain);
  EXPECT_THAT(table, HasSubstr("types    Counter, Word; hosted by no node now: Old\n"));
  EXPECT_THAT(table, testing::ContainsRegex("\na .* Counter +0 "));
  EXPECT_THAT(table, testing::ContainsRegex("\nb .* all +4 "));
  EXPECT_THAT(table, testing::ContainsRegex("\nc .* none +0 "));
  EXPECT_THAT(table, HasSubstr("with 2 of 3 replicas: no more nodes that could hold them are up"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"types\":[\"Counter\",\"Word\"],\"primaries\":4"));
}

TEST(StatusReport, CountsTheReplicasOfEachRoleByItself) {
  auto map = Cluster();
  map.types = {{7, "Counter"}, {9, "Trainer", "gpu"}};
  map.nodes[2].types = {7, 9};
  map.roles.push_back({"gpu", 1, 1});
  map.shards.emplace_back();
  map.shards[4].primary = 3;
  map.shards[4].isr = {3};
  auto report = MakeStatusReport(map, Answers());
  EXPECT_TRUE(report.healthy()) << "only one node has the role";
  const std::string table = ToTable(report, Paint::kPlain);
  EXPECT_THAT(table, HasSubstr("role     default: 4 shards, at least 2 to answer\n"
                               "role     gpu: 1 shards, at least 1 to answer\n"));
  EXPECT_THAT(table, HasSubstr("with 1 of 3 replicas: no more nodes that could hold them are up"));
  EXPECT_THAT(ToJson(report),
              HasSubstr("\"roles\":[{\"name\":\"default\",\"shards\":4,\"min_isr\":2,\"durable\":"
                        "false,\"starts_empty\":false},"));
  map.nodes[1].types = {7, 9};
  EXPECT_FALSE(MakeStatusReport(map, Answers()).healthy());
}

TEST(StatusReport, ShowsWhichShardsAreOnDisk) {
  auto map = Cluster();
  map.types = {{7, "Ledger", kDefaultRole, true}};
  map.roles = {{kDefaultRole, 4, 2, true}};
  const auto report = MakeStatusReport(map, Answers());
  EXPECT_THAT(ToTable(report, Paint::kPlain),
              HasSubstr("role     default, durable: 4 shards, at least 2 to answer\n"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"min_isr\":2,\"durable\":true,\"starts_empty\":false}"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"role\":\"default\",\"durable\":true,"
                                        "\"starts_empty\":false,\"retired\":false}"));
}

// A fourth node has joined. One shard has moved to it, and another one is being copied there.
TEST(StatusReport, SaysWhatMovesAndWhy) {
  auto map = Cluster();
  NodeEntry node = map.nodes[2];
  node.name = "d";
  node.boot = 4;
  map.nodes.push_back(node);
  map.shards[0].learners = {4};
  auto report = MakeStatusReport(map, Answers());
  EXPECT_TRUE(report.healthy()) << "all replicas are in sync";
  EXPECT_THAT(ToTable(report, Paint::kPlain),
              HasSubstr("moves    replicas: 1 to d, so that each node has its share; about 2 more "
                        "follow\n"));
  EXPECT_THAT(ToJson(report), HasSubstr("\"moves\":[{\"what\":\"replicas\",\"why\":\"balance\","
                                        "\"to\":\"d\",\"count\":1}],\"replicas_to_move\":2"));
  map.nodes[0].state = NodeState::kDraining;
  report = MakeStatusReport(map, Answers());
  EXPECT_THAT(ToTable(report, Paint::kPlain),
              HasSubstr("moves    replicas: 1 to d, from draining nodes\n"
                        "moves    primaries: 1 to b, 1 to c, from draining nodes\n"));
  map.nodes[0].state = NodeState::kUp;
  map.shards[0].learners.clear();
  EXPECT_THAT(ToTable(MakeStatusReport(map, Answers()), Paint::kPlain), Not(HasSubstr("moves")));
}

TEST(StatusReport, NodesThatLeftAreNotShown) {
  auto map = Cluster();
  map.nodes[1].state = NodeState::kLeft;
  EXPECT_EQ(MakeStatusReport(map, Answers()).nodes.size(), 2u);
}

TEST(StatusReport, JsonIsOneLineAndPlainTextHasNoColours) {
  auto report = MakeStatusReport(Cluster(), Answers());
  const std::string json = ToJson(report);
  EXPECT_EQ(json.find('\n'), json.size() - 1);
  EXPECT_THAT(json, HasSubstr("\"coordinator\":\"b\",\"voters\":[\"a\",\"b\",\"c\"],"
                              "\"healthy\":true,\"nodes_up\":3,\"hosts_up\":3,\"types\":[{\"id\":"
                              "\"0x0000000000000007\",\"name\":\"Counter\",\"role\":\"default\","
                              "\"durable\":false,\"starts_empty\":false,"
                              "\"retired\":false}],"
                              "\"actors\":30"));
  EXPECT_THAT(ToTable(report, Paint::kPlain), Not(HasSubstr("\x1b")));
  EXPECT_THAT(ToTable(report, Paint::kColours), HasSubstr("\x1b[32mup"));
}

TEST(StatusReport, EmptyClusterIsShownToo) {
  EXPECT_THAT(ToTable(MakeStatusReport(ClusterState(), {}), Paint::kPlain),
              HasSubstr("nobody now"));
  EXPECT_THAT(ToJson(MakeStatusReport(ClusterState(), {})), HasSubstr("\"nodes\":[]}"));
}

}  // namespace
}  // namespace troupe
