// Tests of when the cluster may forget a node that is down (docs/protocol.md P2.14).
#include "troupe/membership/map/removal.h"

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/limits.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class Removal : public ::testing::Test {
 protected:
  static constexpr auto kUnneeded = RemoveNode::Grounds::kUnneeded;
  static constexpr auto kOperator = RemoveNode::Grounds::kOperator;

  const NodeEntry& Entry(const std::string& node) { return *state_.FindNode(node); }
  RemoveNode RemovalOf(const std::string& node, RemoveNode::Grounds grounds = kUnneeded) {
    return {node, Entry(node).boot, Entry(node).readmissions, grounds};
  }
  void Dies(const std::string& node) {
    Do(state_, MarkDownOf(state_, node));
    Repair(state_);
  }
  void Joins(const std::string& node) {
    Do(state_, Joining(node, Hosted()));
    Repair(state_);
  }
  // Takes all steps of a removal, while the coordinator repairs in between. Returns why a step is
  // refused, or "".
  std::string Remove(const std::string& node, RemoveNode::Grounds grounds = kUnneeded) {
    for (int steps = 0; Entry(node).state != NodeState::kLeft; ++steps) {
      if (steps == 5) return "the steps do not end";
      const auto step = NextStepOf(RemovalOf(node, grounds), state_);
      if (!step.ok()) return std::string(step.status().message());
      Do(state_, *step);
      Repair(state_);
    }
    return "";
  }

  ClusterState state_ = MakeCluster(3);
};

TEST_F(Removal, KeepsOneOfThree) {
  Dies("c");
  EXPECT_THAT(Remove("c"), HasSubstr("lacks replicas"));
}

TEST_F(Removal, WaitsUntilTheReplacementHasItsReplicas) {
  Dies("c");
  Do(state_, Joining("d", Hosted()));
  EXPECT_TRUE(Entry("c").replaced);
  EXPECT_THAT(Remove("c"), HasSubstr("lacks replicas"));
  Repair(state_);
  EXPECT_EQ(Remove("c"), "");
  EXPECT_EQ(state_.voters.size(), 3u);
  EXPECT_EQ(state_.min_isr(0), 2u);
}

TEST_F(Removal, CountsOneReplacementForEachNewName) {
  state_ = MakeCluster(7);
  Do(state_, Leave{"g", Entry("g").boot});
  Dies("d");
  Dies("e");
  Do(state_, Rejoin("a", 70, Entry("a").boot));
  Do(state_, Rejoin("g", 71, Entry("g").boot));
  Join other_role = Joining("x", Hosted());
  other_role.roles = {"gpu"};
  Do(state_, other_role);
  EXPECT_FALSE(Entry("d").replaced || Entry("e").replaced);
  Joins("y");
  EXPECT_TRUE(Entry("d").replaced);
  EXPECT_FALSE(Entry("e").replaced);
  Do(state_, ReadmitOf(state_, "d"));
  EXPECT_FALSE(Entry("d").replaced);
}

TEST_F(Removal, KeepsAClusterOfTwoAtOneReplicaToAnswer) {
  state_ = MakeCluster(2);
  Dies("b");
  EXPECT_THAT(Remove("b"), HasSubstr("lacks replicas"));
  Joins("c");
  EXPECT_EQ(state_.min_isr(0), 1u);
  EXPECT_EQ(Remove("b"), "");
}

TEST_F(Removal, FirstTakesTheVoteOfOneOfFive) {
  state_ = MakeCluster(5);
  Dies("e");
  EXPECT_EQ(CodeOf(state_, RemovalOf("e")), kRefused);
  EXPECT_EQ(Remove("e"), "");
  EXPECT_EQ(state_.voters.size(), 3u);
}

TEST_F(Removal, LeavesFewerThanThreeVotersOnlyForAnOperator) {
  state_ = ClusterOf({Hosted(), Hosted(), {}}, 4, 2);
  Dies("c");
  EXPECT_THAT(Remove("c"), HasSubstr("too few others can vote"));
  EXPECT_EQ(Remove("c", kOperator), "");
  EXPECT_EQ(state_.voters.size(), 1u);
}

TEST_F(Removal, LowersMinIsrOnlyForAnOperator) {
  state_ = ClusterOf({Hosted(), Hosted(), Hosted(), {}}, 4, 2);
  Dies("c");
  EXPECT_THAT(Remove("c"), HasSubstr("min_isr would fall"));
  EXPECT_EQ(Remove("c", kOperator), "");
  EXPECT_EQ(state_.min_isr(0), 1u);
}

TEST_F(Removal, KeepsTheLastNodeOfAZoneUnlessItWasReplaced) {
  state_ = MakeCluster(6);
  for (size_t i = 0; i < 6; ++i) state_.nodes[i].zone = absl::StrCat("z", i / 2);
  Dies("a");
  EXPECT_EQ(Remove("a"), "");
  Dies("b");
  EXPECT_THAT(Remove("b"), HasSubstr("lack its zone"));
  Join newcomer = Joining("g", Hosted());
  newcomer.zone = "z1";
  Do(state_, newcomer);
  Repair(state_);
  EXPECT_EQ(Remove("b"), "");
}

TEST_F(Removal, KeepsTheOnlyNodeThatHostsAType) {
  state_ = ClusterOf({{kA}, {kA}, {kA}, {kA, kB}});
  Dies("d");
  EXPECT_THAT(Remove("d"), HasSubstr("no other node hosts"));
}

TEST_F(Removal, NeverTakesALastReplicaAndThenChangesNoVoter) {
  state_ = MakeCluster(3, 12, 1);
  Dies("c");
  Do(state_, Joining("d", Hosted()));
  const ClusterState before = state_;
  EXPECT_THAT(Remove("c"), HasSubstr("could elect its replica"));
  EXPECT_THAT(Remove("c", kOperator), HasSubstr("holds the last replica"));
  EXPECT_EQ(state_, before);
}

TEST_F(Removal, ThatComesLateSparesANodeThatWasBack) {
  state_ = MakeCluster(4);
  Dies("d");
  const RemoveNode late = RemovalOf("d", kOperator);
  Do(state_, ReadmitOf(state_, "d"));
  EXPECT_EQ(CodeOf(state_, late), kRefused);
  EXPECT_EQ(CodeOf(state_, RemovalOf("d", kOperator)), kRefused);
  Dies("d");
  EXPECT_EQ(CodeOf(state_, late), kRefused);
}

TEST_F(Removal, KeepsTheMapSmallAndStillShowsTheLastThatHasGone) {
  state_ = MakeCluster(4, 2);
  for (uint64_t i = 0; i < kLeftNodesKept + 3; ++i) {
    const std::string name = absl::StrCat("n", i);
    Do(state_, Rejoin(name, 100 + i, 0));
    Do(state_, Leave{name, Entry(name).boot});
  }
  Dies("d");
  Do(state_, RemovalOf("d"));
  ASSERT_NE(state_.FindNode("d"), nullptr);
  EXPECT_EQ(state_.nodes.size(), 3 + kLeftNodesKept);
}

}  // namespace
}  // namespace troupe
