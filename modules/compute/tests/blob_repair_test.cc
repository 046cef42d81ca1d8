// Nodes keep the replicas of blobs on the right nodes, and hand them over before they leave.
#include "blob_cluster.h"
#include "seeds.h"

namespace troupe::blob_test::repair {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

std::vector<Blob> PutNumbers(BlobCluster& cluster, PutOptions options = {}) {
  std::vector<Blob> blobs;
  for (int i = 0; i < 30; ++i) blobs.push_back(cluster.Put(std::to_string(i), options));
  return blobs;
}

void ExpectNumbers(BlobCluster& cluster, const std::vector<Blob>& blobs) {
  for (size_t i = 0; i < blobs.size(); ++i) EXPECT_EQ(cluster.Get(blobs[i]), std::to_string(i));
}

TEST(BlobRepairSim, AForgottenIdleConnectionHardlyDelaysAReader) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("x", {.replicas = 1});
  cluster.world().ForgetConnections("user", cluster.Holders(blob).front());
  EXPECT_EQ(cluster.Await(cluster.blobs.Get(blob), absl::Milliseconds(300)).text(), "x");
}

TEST(BlobRepairSim, ForgottenIdleConnectionsHardlyDelayTheRepair) {
  for (const uint64_t seed : SeedsOr(1, 2)) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    BlobCluster cluster({.seed = seed});
    const auto blobs = PutNumbers(cluster);
    cluster.Add("d");  // The nodes open connections to each other.
    ASSERT_TRUE(cluster.AwaitStable());
    cluster.Run(absl::Seconds(1));
    for (const auto& pair : {"ab", "ac", "bc"}) {
      cluster.world().ForgetConnections({pair, 1}, {pair + 1, 1});
    }
    cluster.Run(absl::Seconds(10));
    ASSERT_TRUE(cluster.stable());
    cluster.Kill("d");
    ASSERT_TRUE(cluster.RunUntil([&] { return ComputeNodes(*cluster.NewestMap()).size() == 3; }));
    cluster.Run(absl::Seconds(1));
    for (const Blob& blob : blobs) ASSERT_THAT(cluster.Holders(blob), SizeIs(2));
  }
}

TEST(BlobRepairSim, ACheckThatCannotReadTheReplicaIsRetried) {
  BlobCluster cluster;
  const std::string text = RandomText(1, 50'000);
  const Blob blob = cluster.Put(text);
  const auto holders = cluster.Holders(blob);
  SimBlobFiles& files = *cluster.files[holders[0]];
  cluster.Kill(holders[0], SimDiskAfter::kKeep);
  files.Damage("", 40'000);
  files.SetReadLimit(1000);
  cluster.Restart(holders[0]);
  cluster.Run(absl::Seconds(5));
  files.SetReadLimit(UINT64_MAX);
  cluster.Run(absl::Seconds(5));
  cluster.Kill(holders[1]);
  EXPECT_TRUE(cluster.Get(blob) == text);
}

TEST(BlobRepairSim, OnlyNodesWithADataDirectoryGetDurableBlobs) {
  BlobCluster cluster({.nodes = {"a", "b", "c", "d", "e"}, .diskless = {"a", "e"}}, WithFiles::kNo);
  const auto blobs = PutNumbers(cluster, {.durable = true});
  EXPECT_EQ(cluster.files["a"]->Count() + cluster.files["e"]->Count(), 0u);
  cluster.Kill("c");
  cluster.Run(absl::Seconds(5));
  for (const Blob& blob : blobs) EXPECT_THAT(cluster.Holders(blob), ElementsAre("b", "d"));
  ExpectNumbers(cluster, blobs);
  PutNumbers(cluster);
  EXPECT_GT(cluster.files["a"]->Count(), 0u);
}

TEST(BlobRepairSim, ADurableBlobIsRefusedIfNoNodeHasADataDirectory) {
  BlobCluster cluster({.diskless = {"a", "b", "c"}}, WithFiles::kNo);
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Put(std::string("x"), {.durable = true})),
              HasSubstr("and has a data directory is up"));
}

TEST(BlobRepairSim, EraseFailsIfNoNodeForBlobsIsUp) {
  Program program;
  const Registry plain;
  sim::Cluster cluster({.registries = {{"a", &program.registry()}}}, plain);
  const Blobs blobs(cluster.AddClient("user"));
  ASSERT_TRUE(cluster.AwaitStable());
  const Blob blob = cluster.Await(blobs.Put(std::string("x")));
  cluster.Kill("a");
  cluster.Run(absl::Seconds(5));
  EXPECT_THAT(ErrorOf(cluster, blobs.Erase(blob)),
              HasSubstr("is not erased on all nodes: no node that runs a troupe::Program is up"));
}

TEST(BlobRepairSim, ALeavingNodeAsksAgainIfAllOthersRefuseItsBlobs) {
  BlobCluster cluster({.nodes = {"a", "b", "c", "d"}});
  const auto blobs = PutNumbers(cluster, {.replicas = 1});
  for (const auto* name : {"a", "b", "c"}) cluster.files[name]->SetCapacity(0);
  cluster.Leave("d");
  cluster.Run(absl::Seconds(7));
  EXPECT_TRUE(cluster.world().log().Contains("blobs are not handed over yet"));
  cluster.files["a"]->SetCapacity(1 << 20);
  ASSERT_TRUE(cluster.RunUntil([&] { return !cluster.has("d"); }, absl::Seconds(8)));
  ExpectNumbers(cluster, blobs);
}

TEST(BlobRepairSim, ALeavingNodeKeepsItsBlobsWhileItIsDown) {
  for (const uint64_t seed : SeedsOr(1, 2)) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    BlobCluster cluster({.seed = seed, .nodes = {"a", "b", "c", "d"}});
    const auto blobs = PutNumbers(cluster, {.replicas = 1});
    for (const auto* name : {"a", "b", "c"}) cluster.files[name]->SetCapacity(0);
    cluster.Leave("d", absl::Minutes(1));
    cluster.Run(absl::Seconds(2));
    cluster.Pause("d");
    ASSERT_TRUE(cluster.RunUntil(
        [&] { return cluster.NewestMap()->FindNode("d")->state == NodeState::kDown; }));
    cluster.files["a"]->SetCapacity(1 << 20);
    cluster.Resume("d");
    ASSERT_TRUE(cluster.RunUntil([&] { return !cluster.has("d"); }));
    ExpectNumbers(cluster, blobs);
  }
}

TEST(BlobRepairSim, TheReplicaThatIsNotReadDoesNotExpireEarly) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("x", {.keep_unread = absl::Seconds(40)});
  cluster.Run(absl::Seconds(9));  // The other holder does not hear of so early a read.
  cluster.Get(blob);
  cluster.Run(absl::Seconds(39));
  EXPECT_THAT(cluster.Holders(blob), SizeIs(2));
}

}  // namespace troupe::blob_test::repair
