// A primary may ask a new replica before that is ready. It must not have to ask again.
#include "cluster_fixture.h"
#include "seeds.h"
#include "vault.h"

namespace troupe {
namespace {

class NewReplicasTest : public ClusterFixture {
 protected:
  size_t ServingShards() {
    size_t serving = 0;
    for (const auto& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica([&](const ShardReplica& r) { serving += r.serving(); });
    }
    return serving;
  }
};

// The coordinator knows of new replicas first, so its primaries may ask them before they exist.
TEST_P(NewReplicasTest, AllShardsHaveASecondReplicaSoonAfterTwoKills) {
  Start({"a", "b", "c", "d", "e"});
  cluster_->Run(absl::Seconds(1));
  cluster_->Kill("b");
  cluster_->Run(absl::Milliseconds(5));
  cluster_->Kill("a");
  cluster_->Run(absl::Milliseconds(400));
  const SharedMap map = cluster_->NewestMap();
  for (const ShardEntry& shard : map->shards) ASSERT_GE(shard.isr.size(), 2u);
}

TEST_P(NewReplicasTest, DurableShardsServeSoonAfterTheLastReplicaIsRead) {
  registry_.Host<VaultActor>({.durable = true});
  cluster_ = std::make_unique<sim::Cluster>(Options(), registry_);
  SimDisk& disk = cluster_->world().disk("b");
  disk.Set(SimDiskFault::kReadsStall);
  ASSERT_TRUE(cluster_->RunUntil([&] { return ServingShards() > 0; }));
  cluster_->Run(absl::Milliseconds(50));
  const size_t shards = cluster_->NewestMap()->shards.size();
  ASSERT_LT(ServingShards(), shards);
  disk.Clear(SimDiskFault::kReadsStall);
  // A replica from a disk waits for a lease (P4.4). That is well before requests are retried.
  cluster_->Run(absl::Milliseconds(100) + ReplicaOptions().lease);
  EXPECT_EQ(ServingShards(), shards);
}

INSTANTIATE_TEST_SUITE_P(Seeds, NewReplicasTest, ::testing::ValuesIn(SeedsOr(1, 20)));

}  // namespace
}  // namespace troupe
