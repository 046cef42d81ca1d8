// Idle durable actors stay on disk only, on all replicas (docs/protocol.md P3.29).
#include "cluster_fixture.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/sim/sim_record_store.h"
#include "vault.h"

namespace troupe {
namespace {

class ColdTest : public ClusterFixture {
 protected:
  static constexpr int kVaults = 300;
  static constexpr size_t kOwnRowsMax = 4 * 3;  // Of four shards.

  ColdTest() {
    registry_.Host<VaultActor>({.idle_timeout = absl::Milliseconds(100), .durable = true});
  }
  void Begin(FailureTimes times = {}) {
    sim::ClusterOptions options{.seed = GetParam(), .config = {.shards = 4}};
    options.node.replica.resident_bytes = 0;
    options.node.membership.times = times;
    Start({"a", "b", "c"}, options);
    DepositAll();
    Cool();
  }
  Vault::Ref At(int i) { return client_->Get<Vault>(absl::StrCat(i)); }
  kj::Promise<void> Deposit(int count) {
    auto all = kj::heapArrayBuilder<kj::Promise<void>>(count);
    for (int i = 0; i < count; ++i) all.add(At(i).Deposit(1).AsPromise().ignoreResult());
    return kj::joinPromises(all.finish());
  }
  void DepositAll() { cluster_->Await(Deposit(kVaults)); }
  void Cool() { cluster_->Run(absl::Seconds(4)); }
  int WithOtherBalance(uint64_t expected, int count = kVaults) {
    int wrong = 0;
    for (int i = 0; i < count; ++i) wrong += cluster_->Await(At(i).Balance()) != expected;
    return wrong;
  }
  size_t InMemory(const std::string& node) {
    size_t entries = 0;
    cluster_->node(node).ForEachReplica([&](auto& replica) { entries += replica.store().size(); });
    return entries;
  }
  size_t BytesInMemory(const std::string& node) {
    size_t bytes = 0;
    cluster_->node(node).ForEachReplica([&](auto& replica) { bytes += replica.store().bytes(); });
    return bytes;
  }
  void FillAll(uint32_t bytes) {
    for (int i = 0; i < kVaults; ++i) cluster_->Await(At(i).Fill(bytes));
    Cool();
  }
  std::map<ActorId, Version> VaultsOnDisk(const std::string& node) {
    std::map<ActorId, Version> out;
    RecordStore& records = *cluster_->world().machine(node).record_store();
    for (ShardId shard = 0; shard < cluster_->NewestMap()->shards.size(); ++shard) {
      const ReadImages read = ShardRecords(shard).Read(records, {{IdRange()}});
      for (const ActorUpdate& image : read.images) {
        if (image.actor.type != kRowType) out[ActorId(image.actor)] = image.version;
      }
    }
    return out;
  }
  SimRecords& RecordsOf(const std::string& node) {
    return cluster_->world().disk(node).record_store();
  }
  // Stops node c while ten vaults change, and ten others are erased.
  void MissSome() {
    cluster_->Await(Deposit(20));  // A log tells of a batch that it was acknowledged in the next.
    Cool();
    cluster_->Kill("c", SimDiskAfter::kKeep);
    cluster_->Await(Deposit(10));
    for (int i = 1; i <= 10; ++i) cluster_->Await(At(kVaults - i).Close());
    Cool();
  }
  // Starts node c, and returns how many records all nodes read until it is in sync.
  size_t ReadsToReturn() {
    const auto scanned = [this] {
      return RecordsOf("a").scanned() + RecordsOf("b").scanned() + RecordsOf("c").scanned();
    };
    const size_t before = scanned();
    cluster_->Restart("c");
    EXPECT_TRUE(cluster_->AwaitStable());
    const size_t reads = scanned() - before;
    Cool();
    EXPECT_EQ(VaultsOnDisk("c").size(), kVaults - 10u);
    EXPECT_TRUE(VaultsOnDisk("c") == VaultsOnDisk("a"));
    return reads;
  }
  void RestartTheOthers() {
    FlushRecordStores({"a", "b"});
    for (const char* node : {"a", "b"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
    for (const char* node : {"a", "b"}) cluster_->Restart(node);
    cluster_->Await(Deposit(20));
    Cool();
  }
  // One follower misses the changes, and their primary dies. All pairs are tried, so that in some
  // this follower becomes the primary.
  int WrongAfterAnUnevenFailover() {
    int wrong = 0;
    for (std::vector<std::string> order{"a", "b", "c"};;) {
      cluster_ = nullptr;
      Begin();
      cluster_->Partition(order[0], order[1]);
      auto deposits = Deposit(30).eagerlyEvaluate(nullptr);
      cluster_->Run(absl::Milliseconds(50));
      cluster_->Kill(order[0], SimDiskAfter::kKeep);
      cluster_->Await(kj::mv(deposits));
      wrong += WithOtherBalance(2, 30);
      if (!std::ranges::next_permutation(order).found) return wrong;
    }
  }
};

TEST_P(ColdTest, NoReplicaKeepsIdleActorsInMemory) {
  Begin();
  for (const char* node : {"a", "b", "c"}) EXPECT_LE(InMemory(node), kOwnRowsMax) << node;
  DepositAll();
  EXPECT_EQ(WithOtherBalance(2), 0);
  Cool();
  for (const char* node : {"a", "b", "c"}) EXPECT_LE(InMemory(node), kOwnRowsMax) << node;
}

TEST_P(ColdTest, CallsThatWaitForTheDiskStayInOrder) {
  Begin();
  std::vector<kj::Promise<uint64_t>> deposits;
  for (int i = 0; i < 60; ++i) deposits.push_back(At(i % 3).Deposit(1));
  for (uint64_t i = 0; i < 60; ++i) EXPECT_EQ(cluster_->Await(kj::mv(deposits[i])), 2 + i / 3);
}

TEST_P(ColdTest, ARestartReadsOnlyTheLog) {
  Begin();
  FlushRecordStores({"a", "b", "c"});
  for (const char* node : {"a", "b", "c"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
  size_t most = 0;
  cluster_->OnStep([&] { most = std::max(most, InMemory("a")); });
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->OnStep([] {});
  EXPECT_LE(most, kOwnRowsMax + kVaults / 10);
  EXPECT_EQ(WithOtherBalance(1), 0);
}

TEST_P(ColdTest, ReachNodesThatReturnOrAreNew) {
  Begin();
  cluster_->Kill("b", SimDiskAfter::kKeep);
  cluster_->Kill("c", SimDiskAfter::kKeep);
  cluster_->Restart("c");
  DepositAll();
  Cool();
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Kill("c");
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  Cool();
  for (const char* node : {"a", "b", "c"}) EXPECT_LE(InMemory(node), kOwnRowsMax) << node;
  cluster_->Kill("a");
  EXPECT_EQ(WithOtherBalance(2), 0);
}

TEST_P(ColdTest, AnEmptyNodeMakesItsPrimariesReadEachActorOnce) {
  Begin();
  cluster_->Kill("c");
  Cool();
  const auto scanned = [this] { return RecordsOf("a").scanned() + RecordsOf("b").scanned(); };
  const size_t before = scanned();
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  EXPECT_LT(scanned() - before, kVaults * 3u / 2);
}

TEST_P(ColdTest, ALearnerGetsItsSnapshotNoFasterThanItsDiskTakesIt) {
  constexpr size_t kBytesMax = 4 * 6 * kChunkBytes;  // A few chunks for each of four shards.
  Begin();
  FillAll(60'000);
  cluster_->Kill("c");
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->RunUntil([this] { return BytesInMemory("c") > 0; }));
  cluster_->world().disk("c").Set(SimDiskFault::kStall);
  cluster_->Run(absl::Seconds(1));
  EXPECT_LT(BytesInMemory("c"), kBytesMax);
  cluster_->world().disk("c").Clear(SimDiskFault::kStall);
  ASSERT_TRUE(cluster_->AwaitStable());
  Cool();
  EXPECT_TRUE(VaultsOnDisk("c") == VaultsOnDisk("a"));
}

TEST_P(ColdTest, ALearnerEndsWithThePrimarysActorsThroughChangesErasuresAndKills) {
  Begin();
  FillAll(20'000);
  Random random(GetParam());
  cluster_->Kill("c");
  cluster_->Restart("c");
  std::map<int, uint64_t> balances;
  for (int i = 0; i < kVaults; ++i) balances[i] = 1;
  for (int round = 0; round < 6; ++round) {
    cluster_->RunUntil([this] { return BytesInMemory("c") > kChunkBytes / 2; }, absl::Seconds(1));
    for (uint64_t calls = 1 + random.Below(8); calls > 0; --calls) {
      const int i = static_cast<int>(random.Below(kVaults));
      if (random.Chance(0.5)) {
        cluster_->Await(At(i).Close());
        balances.erase(i);
      } else {
        EXPECT_EQ(cluster_->Await(At(i).Deposit(1)), ++balances[i]);
      }
    }
    if (round == 5) break;
    round == 2 ? cluster_->Kill("c") : cluster_->PowerOff("c", SimDiskAfter::kKeep);
    cluster_->Restart("c");
  }
  ASSERT_TRUE(cluster_->AwaitStable());
  Cool();
  EXPECT_EQ(VaultsOnDisk("c").size(), balances.size());
  EXPECT_TRUE(VaultsOnDisk("c") == VaultsOnDisk("a"));
  cluster_->Kill("a");
  for (const auto& [i, balance] : balances) EXPECT_EQ(cluster_->Await(At(i).Balance()), balance);
}

TEST_P(ColdTest, ANodeThatReturnsComparesOnlyWhatItHasMissed) {
  Begin();
  const size_t records = RecordsOf("a").contents().size();
  MissSome();
  EXPECT_LT(ReadsToReturn(), kVaults / 2u);
  EXPECT_LE(RecordsOf("a").contents().size(), records - 5) << "the list is erased";
}

TEST_P(ColdTest, TheListOfChangesSurvivesARestart) {
  Begin();
  MissSome();
  RestartTheOthers();
  EXPECT_LT(ReadsToReturn(), kVaults * 2u / 3);
}

TEST_P(ColdTest, ANodeThatTheListDoesNotCoverComparesAll) {
  Begin();
  MissSome();
  RestartTheOthers();
  RestartTheOthers();
  EXPECT_GT(ReadsToReturn(), kVaults - 10u);
}

TEST_P(ColdTest, ANodeWhoseReadsHangLosesItsShards) {
  Begin();
  cluster_->world().disk("a").Set(SimDiskFault::kReadsStall);
  const absl::Time began = cluster_->world().Now();
  DepositAll();
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(4));
  EXPECT_TRUE(cluster_->world().log().Contains("a is much slower than the other nodes: its disk"));
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(WithOtherBalance(2), 0);
  cluster_->world().disk("a").Clear(SimDiskFault::kReadsStall);
  EXPECT_TRUE(cluster_->AwaitStable());
}

TEST_P(ColdTest, ANodeWhoseReadsHangDoesNotKeepALearnerOut) {
  Begin();
  cluster_->Kill("c");
  DepositAll();
  Cool();
  cluster_->world().disk("a").Set(SimDiskFault::kReadsStall);
  cluster_->Restart("c");
  const absl::Time began = cluster_->world().Now();
  DepositAll();
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(6));
}

TEST_P(ColdTest, ANodeWhoseReadsHangLosesItsShardsWhileAnotherIsOnProbation) {
  Begin({.probation = absl::Seconds(30)});
  cluster_->world().disk("c").Set(SimDiskFault::kReadsStall);
  DepositAll();
  cluster_->world().disk("c").Clear(SimDiskFault::kReadsStall);
  Cool();
  DepositAll();  // The others see that the disk of c is fast again, but still keep it out.
  Cool();
  cluster_->world().disk("a").Set(SimDiskFault::kReadsStall);
  const absl::Time began = cluster_->world().Now();
  DepositAll();
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(6));
}

TEST_P(ColdTest, AFollowerReadsALargeActorToPatchIt) {
  Begin();
  for (int i = 0; i < 8; ++i) cluster_->Await(At(i).Fill(100'000));
  Cool();
  const uint64_t version = cluster_->NewestMap()->version;
  for (int round = 0; round < 3; ++round) cluster_->Await(Deposit(8));
  Cool();
  EXPECT_EQ(cluster_->NewestMap()->version, version) << "no replica has fallen out of sync";
  cluster_->Kill("a");
  EXPECT_EQ(WithOtherBalance(4, 8), 0);
}

TEST_P(ColdTest, SurviveAFailoverThatUndoesTheirLastChange) {
  EXPECT_EQ(WrongAfterAnUnevenFailover(), 0);
}

TEST_P(ColdTest, WhomANewPrimaryDoesNotReadIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kColdTakenForAbsent);
  EXPECT_GT(WrongAfterAnUnevenFailover(), 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ColdTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

}  // namespace
}  // namespace troupe
