// Tests of the places that durable shards keep for nodes that are away (docs/protocol.md P2.15).
#include "durable_fixture.h"
#include "gmock/gmock.h"
#include "troupe/membership/map/balance.h"
#include "troupe/membership/map/removal.h"

namespace troupe {
namespace {

using ::testing::IsEmpty;

class GraceTest : public ::testing::Test {
 protected:
  std::vector<AddLearner> NewLearners() const {
    std::vector<AddLearner> all;
    for (const Command& command : PlanRepairs(state_, 1000)) {
      const auto* add = std::get_if<AddLearner>(&command);
      if (add != nullptr && state_.IsDurable(add->shard)) all.push_back(*add);
    }
    return all;
  }
  size_t DurableReplicasOf(const std::string& node) const {
    return std::ranges::count_if(std::span(state_.shards).subspan(kShards), [&](const auto& shard) {
      return Contains(shard.isr, BootOf(state_, node));
    });
  }

  static constexpr uint32_t kShards = 20;
  ClusterState state_ = DurableCluster(5, kShards);
  const size_t replicas_of_e_ = DurableReplicasOf("e");
};

TEST_F(GraceTest, ANodeThatReturnsGetsItsOwnPlacesBackAndNobodyElseGetsAny) {
  Do(state_, Drain{"e", 5, true});
  EXPECT_THAT(NewLearners(), IsEmpty());
  Do(state_, MarkDownOf(state_, "e"));
  EXPECT_THAT(NewLearners(), IsEmpty());
  Do(state_, Restart(state_, "e", 50));
  EXPECT_FALSE(state_.FindNode("e")->will_return);
  ASSERT_EQ(NewLearners().size(), replicas_of_e_);
  for (const AddLearner& add : NewLearners()) {
    EXPECT_EQ(add.replica, BootOf(state_, "e"));
    Do(state_, add);
  }
  EXPECT_FALSE(HasReservedReplica(state_, BootOf(state_, "e")));
  Do(state_, Restart(state_, "e", 51));
  EXPECT_TRUE(HasReservedReplica(state_, BootOf(state_, "e"))) << "it had not caught up yet";
}

TEST_F(GraceTest, EndsByACommandAndOnlyForADownNode) {
  EXPECT_EQ(CodeOf(state_, EndGrace{"e", 5, 0}), kRefused);
  Do(state_, MarkDownOf(state_, "e"));
  EXPECT_TRUE(Do(state_, EndGrace{"e", 5, 0}));
  EXPECT_FALSE(Do(state_, EndGrace{"e", 5, 0}));
  EXPECT_EQ(NewLearners().size(), replicas_of_e_);
}

TEST_F(GraceTest, IsNotForANodeThatLeavesOrHasLostItsDisk) {
  ClusterState lost = state_;
  Do(lost, MarkDownOf(lost, "e"));
  Join empty = Restart(lost, "e", 50);
  empty.disk_is_damaged = true;
  Do(lost, empty);
  EXPECT_FALSE(HasReservedReplica(lost, BootOf(lost, "e")));
  Do(state_, Drain{"e", 5});
  EXPECT_FALSE(Do(state_, Drain{"e", 5, true})) << "a signal does not end a removal";
  EXPECT_EQ(NewLearners().size(), replicas_of_e_);
}

TEST_F(GraceTest, ADamagedDiskWithTheLastReplicaIsNotGivenUp) {
  state_ = DurableCluster(3);
  for (const char* node : {"a", "b"}) Do(state_, MarkDownOf(state_, node));
  Join damaged = Restart(state_, "c", 50);
  damaged.disk_is_damaged = true;
  EXPECT_EQ(CodeOf(state_, damaged), kRefused);
  Do(state_, Restart(state_, "b", 51));
  Do(state_, damaged);
  EXPECT_EQ(state_.shards[kOnDisk].isr, ReplicaSet{BootOf(state_, "b")});
}

TEST_F(GraceTest, NodesThatStopNeverMakeTheVotersFewer) {
  for (const NodeEntry& node : std::vector(state_.nodes)) {
    Do(state_, Drain{node.name, node.boot, true});
    EXPECT_EQ(WantedVoters(state_), state_.voters);
  }
}

TEST_F(GraceTest, ANodeWithoutADataDirectoryDoesNotVoteInAClusterOnDisk) {
  state_ = DurableCluster(2);
  Do(state_, Hosting(Rejoin("x", 50, 0), {kThing}));
  EXPECT_EQ(WantedVoters(state_).size(), 1u);
}

}  // namespace
}  // namespace troupe
