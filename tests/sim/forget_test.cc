// Tests of nodes that have gone for good, and of those that only seemed so (docs/protocol.md
// P2.14).
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "recovery_fixture.h"
#include "seeds.h"
#include "troupe/membership/map/limits.h"
#include "troupe/storm/run.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class ForgetTest : public RecoveryFixture {
 protected:
  NodeState StateOf(const std::string& node) {
    const SharedMap map = cluster_->NewestMap();
    return map->FindNode(node) == nullptr ? NodeState::kLeft : map->FindNode(node)->state;
  }
  bool Becomes(const std::string& node, NodeState state, absl::Duration limit = absl::Seconds(10)) {
    return cluster_->RunUntil([&] { return StateOf(node) == state; }, limit);
  }
  void Dies(const std::string& node) {
    cluster_->PowerOff(node, SimDiskAfter::kKeep);
    ASSERT_TRUE(Becomes(node, NodeState::kDown)) << cluster_->Describe();
  }
  void CutOff(const std::string& node) {
    cluster_->Isolate(node);
    ASSERT_TRUE(Becomes(node, NodeState::kDown)) << cluster_->Describe();
  }
  sim::ClusterOptions ForgettingAfter(absl::Duration time) {
    auto options = Options();
    options.node.membership.forget_after = time;
    return options;
  }
  // Returns why the node `asked` refuses to remove `node`, or "".
  std::string Remove(const std::string& asked, const std::string& node, bool confirmed = false) {
    const OperatorRequest request{OperatorRequest::Kind::kRemoveNode, {}, node, confirmed};
    auto& host = cluster_->world().machine("client").control();
    auto reply = AskNode(host, cluster_->AddressOf(asked), "troupe", request, absl::Seconds(20));
    return std::string(cluster_->Await(kj::mv(reply)).status.message());
  }
  // Adds one to each of some durable actors, which must then have `expected`.
  void DepositAndExpect(uint64_t expected) {
    for (int i = 0; i < 20; ++i) {
      EXPECT_EQ(cluster_->Await(client_->Get<Vault>(absl::StrCat("v", i)).Deposit(1)), expected);
    }
  }
};

TEST_P(ForgetTest, NodesThatAreReplacedOneByOneLeaveNoNameBehind) {
  Start({"a", "b", "c"});
  Traffic traffic;
  DriveMany(traffic, 10);
  for (const std::string node : {"a", "b", "a2"}) {
    Dies(node);
    cluster_->Add(node + "2");
    EXPECT_TRUE(Becomes(node, NodeState::kLeft)) << cluster_->Describe();
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
    EXPECT_EQ(cluster_->NewestMap()->min_isr(0), 2u);
  }
  StopAndCheck(traffic);
}

TEST_P(ForgetTest, ANodeThatNobodyReplacesIsShownForItsTime) {
  Start({"a", "b", "c", "d", "e"}, ForgettingAfter(absl::Seconds(20)));
  const std::string dead = cluster_->Coordinator();
  Dies(dead);
  EXPECT_FALSE(Becomes(dead, NodeState::kLeft, absl::Seconds(19)));
  EXPECT_TRUE(Becomes(dead, NodeState::kLeft)) << cluster_->Describe();
  EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
}

TEST_P(ForgetTest, OneOfThreeIsNotForgotten) {
  Start({"a", "b", "c"}, ForgettingAfter(absl::Seconds(1)));
  Dies("c");
  EXPECT_FALSE(Becomes("c", NodeState::kLeft, absl::Seconds(20)));
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
}

TEST_P(ForgetTest, NeverMeansThatEvenAReplacedNodeStays) {
  Start({"a", "b", "c"}, ForgettingAfter(absl::InfiniteDuration()));
  Dies("c");
  cluster_->Add("d");
  EXPECT_FALSE(Becomes("c", NodeState::kLeft));
}

TEST_P(ForgetTest, ADownNodeThatRunsIsNeitherForgottenNorRemoved) {
  Start({"a", "b", "c", "d"}, ForgettingAfter(absl::Seconds(1)));
  cluster_->Partition("c", "d");
  const auto down = [&] { return StateOf("c") == NodeState::kDown ? "c" : "d"; };
  ASSERT_TRUE(cluster_->RunUntil([&] { return StateOf(down()) == NodeState::kDown; }));
  const std::string node = down();
  EXPECT_FALSE(Becomes(node, NodeState::kLeft));
  EXPECT_THAT(Remove("a", node), HasSubstr("but its process still runs"));
}

TEST_P(ForgetTest, ARunningNodeIsNotRemovedWhileItStandsInForOneThatIsAway) {
  Start({"a", "b", "c"});
  Dies("c");
  EXPECT_THAT(Remove("a", "b"), HasSubstr("node c is away, so without node b too few replicas"));
}

TEST_P(ForgetTest, AForgottenNodeReturnsWithOrWithoutItsDisk) {
  registry_.Host<VaultActor>({.durable = true});
  Start({"a", "b", "c"});
  DepositAndExpect(1);
  Dies("c");
  cluster_->Add("d");
  ASSERT_TRUE(Becomes("c", NodeState::kLeft)) << cluster_->Describe();
  DepositAndExpect(2);
  if (GetParam() % 2 == 0) cluster_->world().disk("c").Erase();
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  // Now all shards have their replicas on c and d.
  for (const std::string node : {"a", "b"}) {
    cluster_->Leave(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  DepositAndExpect(3);
}

TEST_P(ForgetTest, AProcessThatWasOnlyCutOffJoinsAgainAndKeepsItsVote) {
  registry_.Host<VaultActor>({.durable = true});
  Start({"a", "b", "c"});
  DepositAndExpect(1);
  const Boot boot = cluster_->node("c").membership().boot();
  const VoterId voter = cluster_->node("c").membership().voter();
  const Ballot accepted = cluster_->node("c").membership().acceptor().accepted;
  ASSERT_GT(accepted.round, 0u);
  CutOff("c");
  cluster_->Add("d");
  cluster_->Partition("c", "d");
  ASSERT_TRUE(Becomes("c", NodeState::kLeft)) << cluster_->Describe();
  DepositAndExpect(2);
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  Membership& membership = cluster_->node("c").membership();
  EXPECT_GT(membership.boot(), boot);
  EXPECT_EQ(membership.voter(), voter);
  EXPECT_TRUE(membership.acceptor().accepted >= accepted);
  DepositAndExpect(3);
}

TEST_P(ForgetTest, AProcessWithoutADiskJoinsAgainEvenIfTheMapHasDroppedItsName) {
  auto options = ForgettingAfter(absl::Seconds(1));
  options.diskless = {"d"};
  Start({"a", "b", "c", "d"}, options);
  const VoterId voter = cluster_->node("d").membership().voter();
  CutOff("d");
  ASSERT_TRUE(Becomes("d", NodeState::kLeft)) << cluster_->Describe();
  // It takes that many further names until the map drops the oldest.
  for (size_t i = 0; i < kLeftNodesKept && GetParam() == 1; ++i) {
    const std::string name = absl::StrCat("n", i);
    cluster_->Add(name);
    cluster_->Partition("d", name);
    ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->node(name).ready(); }));
    cluster_->Leave(name);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(name); }));
  }
  EXPECT_EQ(cluster_->NewestMap()->FindNode("d") == nullptr, GetParam() == 1);
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_NE(cluster_->node("d").membership().voter(), voter);
}

TEST_P(ForgetTest, AnOperatorMakesTwoOfThreeAndTheThirdMayReturn) {
  Start({"a", "b", "c"});
  Traffic traffic;
  DriveMany(traffic, 10);
  EXPECT_THAT(Remove("a", "c"), HasSubstr("node c is running: add --yes"));
  Dies("c");
  EXPECT_THAT(Remove("a", "x"), HasSubstr("has no node named \"x\"; nodes that are down: c"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Remove("b", "c"), HasSubstr("min_isr falls to 1: a single replica may then answer"));
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
  EXPECT_EQ(Remove("b", "c", true), "");
  EXPECT_EQ(StateOf("c"), NodeState::kLeft);
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 1u);
  EXPECT_EQ(cluster_->NewestMap()->min_isr(0), 1u);
  EXPECT_EQ(Remove("a", "c"), "");
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
  EXPECT_EQ(cluster_->NewestMap()->min_isr(0), 2u);
  StopAndCheck(traffic);
}

TEST_P(ForgetTest, ALastReplicaIsKeptUntilAnOperatorDeclaresItLost) {
  auto options = ForgettingAfter(absl::Seconds(1));
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  Dies("c");
  cluster_->Add("d");
  EXPECT_FALSE(Becomes("c", NodeState::kLeft));
  EXPECT_THAT(Remove("a", "c", true),
              HasSubstr("shards have no replica on a running node, and wait for node c"));
  std::vector<ShardId> waiting;
  const SharedMap map = cluster_->NewestMap();
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    if (map->shards[id].primary == 0) waiting.push_back(id);
  }
  ASSERT_TRUE(Ask("a", OperatorRequest::Kind::kDeclareLost, waiting).status.ok());
  EXPECT_EQ(Remove("a", "c"), "");
}

// Only a and b have the last changes, and a waits for b after a loss of power (P3.27).
TEST_P(ForgetTest, AReplicaThatShardsWaitForIsGivenUpOnlyWithAYes) {
  registry_.Host<VaultActor>({.durable = true});
  Start({"a", "b", "c"}, ForgettingAfter(absl::Seconds(1)));
  Dies("c");
  DepositAndExpect(1);
  for (const std::string node : {"a", "b"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  for (const std::string node : {"a", "c"}) cluster_->Restart(node);
  ASSERT_TRUE(Becomes("b", NodeState::kDown)) << cluster_->Describe();
  cluster_->Add("d");
  EXPECT_FALSE(Becomes("b", NodeState::kLeft));
  // The shards in memory have their last replica on b.
  std::vector<ShardId> waiting;
  const SharedMap map = cluster_->NewestMap();
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    if (map->shards[id].state == ShardState::kNoPrimary) waiting.push_back(id);
  }
  if (!waiting.empty()) Ask("a", OperatorRequest::Kind::kDeclareLost, waiting);
  EXPECT_THAT(Remove("a", "b"),
              HasSubstr("some shards have too few replicas, and still count on that of node b"));
  EXPECT_EQ(Remove("a", "b", true), "");
  DepositAndExpect(2);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ForgetTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 20))));

// Without this test, the two faults could stop to reach what they are for, and nobody would notice.
TEST(ForgetStorm, ForgetsNodesAndLetsThemReturn) {
  for (const char* nemesis : {"replace", "remove-node"}) {
    std::set<std::string> down, forgotten, returned;
    sim::RunOptions options;
    options.seed = 1;
    options.nodes = 4;
    options.duration = absl::Seconds(10);
    options.choice = sim::RunOptions::Choice::kThese;
    options.nemeses = {sim::FindNemesis(nemesis)};
    options.watch = [&](sim::Cluster& cluster, auto) {
      return [&] {
        const SharedMap map = cluster.NewestMap();
        if (map == nullptr) return;
        for (const NodeEntry& node : map->nodes) {
          const std::string& name = node.name;
          if (node.state == NodeState::kDown) down.insert(name);
          if (node.state == NodeState::kLeft && down.contains(name)) forgotten.insert(name);
          if (node.state == NodeState::kUp && forgotten.contains(name)) returned.insert(name);
        }
      };
    };
    EXPECT_EQ(absl::StrJoin(sim::RunSeed(options).problems, "\n"), "") << nemesis;
    EXPECT_FALSE(returned.empty()) << nemesis;
  }
}

}  // namespace
}  // namespace troupe
