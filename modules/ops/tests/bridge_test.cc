// Tests a network that is split into two parts, with one node (the bridge) that reaches both parts.
// The bridge sees all other nodes as alive, but nodes in different parts cannot reach each other.
#include <algorithm>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/membership/map/placement.h"
#include "troupe/ops/status/findings.h"
#include "troupe/storm/shard_keys.h"

namespace troupe {
namespace {

class BridgeTest : public ClusterFixture {
 protected:
  // The coordinator adds four learners (new replicas that catch up): one for each of the two
  // missing replicas, and two spare ones.
  static constexpr size_t kLearners = 4;

  // Returns the learners (new replicas that catch up) that the coordinator will choose for the
  // shard once all replicas but the primary have died.
  static ReplicaSet LearnersAfter(ClusterState map, ShardId shard) {
    const ShardEntry& entry = map.shards[shard];
    for (NodeEntry& node : map.nodes) {
      if (node.boot != entry.primary && Contains(entry.isr, node.boot)) {
        node.state = NodeState::kDown;
      }
    }
    return ChooseNodesForReplicas(map, ReplicaNodes(map), shard, {entry.primary}, kLearners);
  }
};

TEST_P(BridgeTest, AShardGetsLearnersThatItsPrimaryReaches) {
  auto options = Options();
  options.config.shards = 64;
  Start({"a", "b", "c", "d", "e", "f", "g", "h", "i"}, options);
  const ClusterState map = *cluster_->NewestMap();
  const std::string coordinator = cluster_->Coordinator();
  const Boot bridge = map.FindNode(coordinator)->boot;
  const auto keys = sim::KeysOfAllShards(capnp::typeId<Counter>(), map, "x");
  const auto found = std::find_if(keys.begin(), keys.end(), [&](const auto& key) {
    const ReplicaSet learners = LearnersAfter(map, key.first);
    return !Contains(map.shards[key.first].isr, bridge) &&
           std::find(learners.begin(), learners.end(), bridge) == learners.end();
  });
  ASSERT_NE(found, keys.end());
  const auto& [shard, key] = *found;
  EXPECT_EQ(Add(key), 1u);
  const ShardEntry entry = map.shards[shard];
  const auto name = [&map](ReplicaId replica) { return map.FindBoot(replica)->name; };
  for (ReplicaId learner : LearnersAfter(map, shard))
    cluster_->Partition(name(entry.primary), name(learner));
  for (ReplicaId replica : entry.isr) {
    if (replica != entry.primary) cluster_->Kill(name(replica));
  }
  auto request = client_->Get<Counter>(key).addRequest();
  request.setBy(1);
  const auto value =
      cluster_->Await(request.send().then([](auto&& r) { return r.getValue(); }), absl::Seconds(5));
  EXPECT_EQ(value, 2u);
}

// The coordinator reaches only one of the other voters, and that voter reaches all nodes. Gossip
// passes through that voter, so no node is declared dead although the coordinator is cut off from
// most voters.
TEST_P(BridgeTest, ANodeThatDiesIsReplacedThoughTheCoordinatorReachesNoMajorityOfTheVoters) {
  Start({"a", "b", "c", "d", "e", "f"});
  const ClusterState map = *cluster_->NewestMap();
  const std::string coordinator = cluster_->Coordinator();
  std::vector<std::string> others;  // The other voters. The first one is the bridge.
  for (const VoterId& voter : map.voters) {
    if (voter.node != coordinator) others.push_back(voter.node);
  }
  ASSERT_EQ(others.size(), 4u);
  const auto victim = std::find_if(map.nodes.begin(), map.nodes.end(), [&](const NodeEntry& node) {
    return std::none_of(map.voters.begin(), map.voters.end(),
                        [&](const VoterId& voter) { return voter.node == node.name; });
  });
  ASSERT_NE(victim, map.nodes.end());
  const auto keys = sim::KeysOfAllShards(capnp::typeId<Counter>(), map, "x");
  const auto key = std::find_if(keys.begin(), keys.end(), [&](const auto& entry) {
    return map.shards[entry.first].primary == victim->boot;
  });
  ASSERT_NE(key, keys.end());
  EXPECT_EQ(Add(key->second), 1u);

  for (size_t i = 1; i < others.size(); ++i) cluster_->Partition(coordinator, others[i]);
  cluster_->Run(absl::Seconds(3));
  cluster_->Kill(victim->name);
  auto request = client_->Get<Counter>(key->second).addRequest();
  request.setBy(1);
  const auto value = cluster_->Await(request.send().then([](auto&& r) { return r.getValue(); }),
                                     absl::Seconds(10));
  EXPECT_EQ(value, 2u);
}

TEST_P(BridgeTest, TwoOfFiveThatAreCutOffForAMomentKeepTheirVotes) {
  Start({"a", "b", "c", "d", "e"});
  for (const char* one : {"a", "b", "d"}) cluster_->Partition(one, "e");
  for (const char* one : {"a", "b"}) cluster_->Partition(one, "d");
  const auto both_are_out = [&] {
    const SharedMap map = cluster_->NewestMap();
    return std::ranges::count(map->nodes, NodeState::kDown, &NodeEntry::state) == 2;
  };
  ASSERT_TRUE(cluster_->RunUntil(both_are_out, absl::Seconds(10))) << cluster_->Describe();
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 5u);
  cluster_->Run(absl::Seconds(6));
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u) << "they have not come back";
}

TEST_P(BridgeTest, OneOfTwoNodesThatCannotReachEachOtherStaysOutUntilTheyCan) {
  Start(GetParam() % 3 == 0 ? std::vector<std::string>{"a", "b", "c", "d", "e"}
                            : std::vector<std::string>{"a", "b", "c"});
  cluster_->Run(absl::Seconds(2));
  const std::string one = GetParam() % 2 == 0 ? "a" : "b";  // Node a is the coordinator.
  const auto down = [&] {
    const SharedMap map = cluster_->NewestMap();
    return std::ranges::count(map->nodes, NodeState::kDown, &NodeEntry::state);
  };
  cluster_->Partition(one, "c");
  ASSERT_TRUE(cluster_->RunUntil([&] { return down() > 0; }, absl::Seconds(1.8)));
  cluster_->Run(absl::Seconds(3));
  const uint64_t version = cluster_->NewestMap()->version;
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(cluster_->NewestMap()->version, version) << "no flapping";
  EXPECT_EQ(down(), 1);
  EXPECT_THAT(Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1)))),
              ::testing::HasSubstr("reports that it gets no connection to"));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Add(std::to_string(i)), 1u);
  cluster_->Heal();
  EXPECT_TRUE(cluster_->AwaitStable(absl::Seconds(5))) << cluster_->Describe();
}

// Each node has the only replicas of some shards.
TEST_P(BridgeTest, StatusNamesAPartitionThatNoMarkDownCanFix) {
  auto options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  cluster_->Partition("b", "c");
  cluster_->Run(absl::Seconds(70));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Add(std::to_string(i)), 1u);
  EXPECT_THAT(Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1)))),
              ::testing::StartsWith("b: it gets no connection to c"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, BridgeTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
