// A cluster grows from three nodes to six and shrinks to three again, during calls and kills. Each
// node must get its share of the shards, and no call may fail.
#include <algorithm>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

constexpr uint32_t kShards = 48;

class GrowthTest : public ClusterFixture {
 protected:
  void StartThree() {
    auto options = Options();
    options.config.shards = kShards;
    Start({"a", "b", "c"}, options);
  }

  // Returns true if each live node has its fair share of all in-sync replicas and of all primaries.
  // A node may be off by a fifth of its share, or by one if that is more.
  bool IsEven() {
    const SharedMap map = cluster_->NewestMap();
    std::map<ReplicaId, double> replicas, primaries;
    for (const NodeEntry& node : map->nodes) {
      if (node.state == NodeState::kUp) replicas[node.boot] = primaries[node.boot] = 0;
    }
    for (const ShardEntry& shard : map->shards) {
      if (!shard.learners.empty() || shard.isr.size() != 3) return false;
      for (ReplicaId replica : shard.isr) ++replicas[replica];
      ++primaries[shard.primary];
    }
    const double nodes = static_cast<double>(replicas.size());
    auto even = [](const auto& counts, double share) {
      const double most = std::max(1.0, share / 5);
      return std::all_of(counts.begin(), counts.end(),
                         [&](const auto& count) { return std::abs(count.second - share) <= most; });
    };
    return even(replicas, 3 * kShards / nodes) && even(primaries, kShards / nodes);
  }

  // While no node dies, every shard always has at least three in-sync replicas (docs/protocol.md
  // P3.20).
  void ExpectAllReplicasAtEveryMoment() {
    cluster_->OnStep([this] {
      const SharedMap map = cluster_->NewestMap();
      if (map->version == seen_) return;
      seen_ = map->version;
      for (const ShardEntry& shard : map->shards) ASSERT_GE(shard.isr.size(), 3u);
    });
  }

  uint64_t seen_ = 0;
};

TEST_P(GrowthTest, ReplicasMoveOnlyAfterAPause) {
  StartThree();
  cluster_->Add("d");
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->NewestMap()->nodes.size() == 4; }));
  const SharedMap before = cluster_->NewestMap();
  cluster_->Run(absl::Milliseconds(900));
  for (ShardId shard = 0; shard < kShards; ++shard)
    EXPECT_EQ(cluster_->NewestMap()->shards[shard].isr, before->shards[shard].isr);
}

TEST_P(GrowthTest, NodesThatJoinGetTheirShareAndNoCallFails) {
  StartThree();
  Traffic traffic;
  DriveMany(traffic, 100);
  cluster_->Run(absl::Seconds(1));
  ExpectAllReplicasAtEveryMoment();
  const uint64_t before = cluster_->NewestMap()->version;
  for (const char* name : {"d", "e", "f"}) cluster_->Add(name);
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->NewestMap()->nodes.size() == 6; }));
  ASSERT_TRUE(cluster_->RunUntil([&] { return IsEven(); })) << cluster_->Describe();
  cluster_->Run(absl::Seconds(2));
  const uint64_t after = cluster_->NewestMap()->version;
  // Half of the three replicas of each shard must move to the new nodes. The cluster map changes
  // three times for each moved replica, and once for each moved primary. The 30 other changes are
  // for nodes and voters.
  EXPECT_LT(after - before, 3 * 3 * kShards / 2 + kShards + 30)
      << "more replicas or primaries moved than necessary";
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(cluster_->NewestMap()->version, after)
      << "shards still move after the cluster is balanced";
  StopAndCheck(traffic);
}

TEST_P(GrowthTest, NodesThatLeaveHandOverAndNoCallFails) {
  auto options = Options();
  options.config.shards = kShards;
  Start({"a", "b", "c", "d", "e", "f"}, options);
  Traffic traffic;
  DriveMany(traffic, 100);
  cluster_->Run(absl::Seconds(1));
  for (const char* name : {"d", "e", "f"}) cluster_->Leave(name);
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->names().size() == 3; }))
      << cluster_->Describe();
  ASSERT_TRUE(cluster_->RunUntil([&] { return IsEven(); })) << cluster_->Describe();
  StopAndCheck(traffic);
}

TEST_P(GrowthTest, GoesOnThroughKills) {
  StartThree();
  Traffic traffic;
  DriveMany(traffic, 100);
  Random random(GetParam());
  for (const char* name : {"d", "e", "f"}) cluster_->Add(name);
  for (int kill = 0; kill < 4; ++kill) {
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(50 + random.Below(1500))));
    const std::string victim = cluster_->names()[random.Below(cluster_->names().size())];
    cluster_->Kill(victim);
    cluster_->Run(absl::Seconds(1));
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  ASSERT_TRUE(cluster_->RunUntil([&] { return IsEven(); })) << cluster_->Describe();
  StopAndCheck(traffic);
}

INSTANTIATE_TEST_SUITE_P(Seeds, GrowthTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 4))));

}  // namespace
}  // namespace troupe
