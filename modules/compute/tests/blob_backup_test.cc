// A backup gets all durable blobs that existed after its hold began, or fails. A restore makes them
// readable in another cluster.
#include "troupe/compute/blobs/blob_backup.h"

#include "blob_cluster.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/files.h"

namespace troupe::blob_test::backup {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

using Saved = std::map<Blob, std::pair<BlobInfo, std::string>>;

constexpr PutOptions kDurable = {.durable = true};

// A cluster with a backup that holds its blobs.
struct HeldCluster : BlobCluster {
  explicit HeldCluster(sim::ClusterOptions options = {}) : BlobCluster(std::move(options)) {
    Hold();
  }
  void Hold() {
    if (backup) Await(backup->Release());
    Await(client("user").Connected(absl::Seconds(5)));
    Await(backup.emplace(client("user")).Hold());
  }
  Saved Read(const std::vector<BlobInfo>& list) {
    Saved saved;
    for (const BlobInfo& info : list) {
      const SharedBytes bytes = Await(backup->Read(info.blob, 0, info.blob.size));
      saved[info.blob] = {info, std::string(bytes.text())};
    }
    return saved;
  }
  Saved Copy() { return Read(Await(backup->List())); }

  std::optional<BlobBackup> backup;
};

TEST(BlobBackupSim, ABlobThatEndsDuringTheBackupIsKeptOnlyForTheBackup) {
  HeldCluster cluster;
  const Blob erased = cluster.Put("erased", kDurable), plain = cluster.Put("not durable");
  const Blob expired = cluster.Put("expired", {.durable = true, .keep_unread = absl::Seconds(5)});
  cluster.Await(cluster.blobs.Erase(erased));
  cluster.Run(kBlobHoldTime + absl::Seconds(20));
  EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(erased)));
  EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(expired)));
  Saved saved = cluster.Copy();
  EXPECT_THAT(saved, SizeIs(2));
  EXPECT_EQ(saved[erased].second, "erased");
  EXPECT_EQ(saved[expired].second, "expired");
  cluster.Await(cluster.backup->Release());
  cluster.Run(absl::Seconds(1));
  EXPECT_EQ(cluster.CountFiles(), cluster.Holders(plain).size());
}

TEST(BlobBackupSim, TheHoldOfADeadProgramEndsByItself) {
  HeldCluster cluster;
  cluster.Await(cluster.blobs.Erase(cluster.Put("x", kDurable)));
  cluster.backup.reset();
  EXPECT_EQ(cluster.CountFiles(), 2u);
  cluster.Run(kBlobHoldTime + absl::Seconds(2));
  EXPECT_EQ(cluster.CountFiles(), 0u);
}

TEST(BlobBackupSim, AKeptBlobDoesNotReturnWhenItsNodesRestart) {
  HeldCluster cluster;
  const Blob blob = cluster.Put("x", kDurable);
  cluster.Await(cluster.blobs.Erase(blob));
  // A simulated kill runs destructors, which remove the files. A real one does not.
  for (const std::string& name : cluster.Holders(blob)) {
    const auto files = cluster.files[name]->List();
    EXPECT_TRUE(absl::IsDataLoss(ReadBlobLabel(*files->at(0)).status()));
  }
}

TEST(BlobBackupSim, ABackupDoesNotCountAsARead) {
  HeldCluster cluster;
  const Blob blob = cluster.Put("x", {.durable = true, .keep_unread = absl::Seconds(8)});
  cluster.Run(absl::Seconds(7));
  EXPECT_THAT(cluster.Copy(), SizeIs(1));
  cluster.Run(absl::Seconds(5));
  EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(blob)));
}

TEST(BlobBackupSim, ListsMoreBlobsThanFitIntoOneAnswer) {
  HeldCluster cluster({.nodes = {"a"}});
  for (size_t i = 0; i < 2 * kBlobsListedMax + 300; ++i) {
    const Blob blob = cluster.Put("x", kDurable);
    if (i % 2 == 0) cluster.Await(cluster.blobs.Erase(blob));
  }
  EXPECT_THAT(cluster.Await(cluster.backup->List()), SizeIs(2 * kBlobsListedMax + 300));
}

TEST(BlobBackupSim, FailsIfANodeHasRunWithoutTheHold) {
  HeldCluster cluster;
  cluster.Add("d");
  ASSERT_TRUE(cluster.AwaitStable());
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->List()),
              HasSubstr("the backup may lack blobs, because node d has joined"));
  cluster.Hold();
  cluster.Kill("b", SimDiskAfter::kKeep);
  cluster.Restart("b");
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->List()), HasSubstr("because node b has"));
  ASSERT_TRUE(cluster.AwaitStable());
  cluster.Hold();
  cluster.Partition("user", "c");
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->List()),
              HasSubstr("the backup cannot list the blobs; node c"));
  BlobBackup second(cluster.client("user"));
  EXPECT_THAT(cluster.ErrorOf(second.Hold()),
              HasSubstr("the backup cannot hold the blobs; node c"));
  cluster.Run(kBlobHoldTime);
  cluster.Heal();
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->List()), HasSubstr("node c has lost its hold"));
}

TEST(BlobBackupSim, NamesTheBlobsAndTheNodesThatItCannotRead) {
  HeldCluster cluster;
  const Blob blob = cluster.Put("x", {.replicas = 1, .durable = true});
  const std::string holder = cluster.Holders(blob).at(0);
  EXPECT_THAT(cluster.Await(cluster.backup->List()), SizeIs(1));
  EXPECT_THAT(cluster.backup->NodesDown(), IsEmpty());
  cluster.Kill(holder, SimDiskAfter::kKeep);
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->Read(blob, 0, 1)),
              HasSubstr("the backup cannot copy a blob: blob " + ShownBlobId(blob.id)));
  cluster.Hold();
  EXPECT_THAT(cluster.backup->NodesDown(), ElementsAre(holder));
  EXPECT_THAT(cluster.Copy(), IsEmpty());
}

TEST(BlobBackupSim, FailsIfTwoBlobsHaveOneId) {
  HeldCluster cluster;
  const Blob blob = cluster.Put("x", {.replicas = 1, .durable = true});
  BlobAccess forger(ClientAccess(cluster.client("user")).host(),
                    ClientAccess(cluster.client("user")).map());
  BlobInfo other{.blob = blob, .replicas = 1, .durable = 1};
  other.blob.home =
      cluster.NewestMap()->FindNode(cluster.Holders(blob)[0] == "a" ? "b" : "a")->boot;
  ASSERT_TRUE(cluster.Await(forger.Restore(other, std::string("x"))));
  EXPECT_THAT(cluster.ErrorOf(cluster.backup->List()),
              HasSubstr("the nodes have different blobs with the id"));
}

TEST(BlobBackupSim, TakesNoTimeInAClusterWithoutBlobs) {
  Registry registry;
  HostStoredFiles(registry);  // Any actor will do.
  sim::Cluster cluster({}, registry);
  Client& client = cluster.AddClient("user");
  ASSERT_TRUE(cluster.AwaitStable());
  cluster.Await(client.Connected(absl::Seconds(5)));
  const absl::Time start = cluster.world().Now();
  BlobBackup backup(client);
  cluster.Await(backup.Hold());
  EXPECT_THAT(cluster.Await(backup.List()), IsEmpty());
  cluster.Await(backup.Release());
  EXPECT_LT(cluster.world().Now() - start, absl::Microseconds(100));
}

// Stores files, and replaces or removes them after the cut. Kills a node while the blobs are read.
// `named` gets the parts that the files had at the cut.
Saved BackUpDuringChanges(uint64_t seed, std::map<Blob, std::string>& named) {
  HeldCluster cluster({.seed = seed, .nodes = {"a", "b", "c", "d"}});
  Random random(seed);
  const Files files(cluster.client("user"));
  std::map<Blob, uint32_t> replicas;
  for (int i = 0; i < 12; ++i) {
    const std::string name = std::to_string(i), text = RandomText(i, 1 + random.Below(1 << 21));
    cluster.Await(files.Put(name, text, {.replicas = 2 + i % 2}));
    const Blob part = cluster.Await(files.Find(name))->parts.at(0);
    named[part] = text;
    replicas[part] = 2 + i % 2;
  }
  const auto change = [&] {
    for (int i = 0; i < 4; ++i) {
      const std::string name = std::to_string(random.Below(12));
      if (i % 2 == 0) cluster.Await(files.Remove(name));
      if (i % 2 == 1) cluster.Await(files.Put(name, std::string("new")));
    }
    cluster.Run(absl::Milliseconds(random.Below(100)));
  };
  named[cluster.Put("short", {.durable = true, .keep_unread = absl::Seconds(30)})] = "short";
  change();
  const auto list = cluster.Await(cluster.backup->List());
  change();
  const std::string victim = cluster.names()[random.Below(4)];
  cluster.world().After(absl::Microseconds(random.Below(2000)),
                        [&cluster, victim] { cluster.Kill(victim, SimDiskAfter::kKeep); });
  Saved saved = cluster.Read(list);
  EXPECT_FALSE(cluster.has(victim));
  for (const auto& [part, count] : replicas) EXPECT_EQ(saved[part].first.replicas, count);
  return saved;
}

TEST(BlobBackupSim, FilesOfTheCutAreRestoredIntoAClusterOfAnotherSize) {
  for (const uint64_t seed : SeedsOr(1, ShortOrFull(4, 40))) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::map<Blob, std::string> named;
    const Saved saved = BackUpDuringChanges(seed, named);
    std::vector<std::string> nodes = {"a", "b", "c", "d", "e"};
    nodes.resize(seed % 2 == 0 ? 5 : 1);
    BlobCluster cluster({.seed = seed, .nodes = nodes});
    cluster.Await(cluster.client("user").Connected(absl::Seconds(5)));
    BlobAccess access(ClientAccess(cluster.client("user")).host(),
                      ClientAccess(cluster.client("user")).map());
    for (int twice = 0; twice < 2; ++twice) {
      for (const auto& [blob, one] : saved) {
        ASSERT_TRUE(cluster.Await(access.Restore(one.first, one.second)));
      }
    }
    for (const auto& [blob, text] : named) ASSERT_TRUE(cluster.Get(blob) == text);
    cluster.Run(absl::Seconds(40));
    for (const auto& [blob, text] : named) {
      const size_t replicas = text == "short" ? 0 : saved.at(blob).first.replicas;
      EXPECT_THAT(cluster.Holders(blob), SizeIs(std::min(replicas, nodes.size())));
    }
    const auto& [info, text] = saved.begin()->second;
    cluster.Await(cluster.blobs.Erase(info.blob));
    EXPECT_FALSE(cluster.Await(access.Restore(info, text)));
  }
}

}  // namespace troupe::blob_test::backup
