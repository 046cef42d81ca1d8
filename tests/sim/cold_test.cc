// Idle durable actors stay on disk only, on all copies (docs/protocol.md P3.29).
#include "cluster_fixture.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/replication/shard_replica.h"
#include "vault.h"

namespace troupe {
namespace {

class ColdTest : public ClusterFixture {
 protected:
  static constexpr int kVaults = 300;
  static constexpr size_t kOwnRowsMax = 4 * 3;  // Of four shards.

  ColdTest() { registry_.Host<VaultActor>({.idle_timeout = absl::Milliseconds(100)}); }
  void Begin(const ReplicaMutations& mutations = kNoMutations) {
    sim::ClusterOptions options{.seed = GetParam(), .config = {.shards = 4}};
    options.node.replica.resident_bytes = 0;
    options.node.replica.mutations = &mutations;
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
    cluster_->node(node).ForEachReplica([&](auto& copy) { entries += copy.store().size(); });
    return entries;
  }
  // One backup misses the changes, and their primary dies. All pairs are tried, so that in some
  // this backup becomes the primary.
  int WrongAfterAnUnevenFailover(const ReplicaMutations& mutations) {
    int wrong = 0;
    for (std::vector<std::string> order{"a", "b", "c"};;) {
      cluster_ = nullptr;
      Begin(mutations);
      cluster_->Cut(order[0], order[1]);
      auto deposits = Deposit(30).eagerlyEvaluate(nullptr);
      cluster_->Run(absl::Milliseconds(50));
      cluster_->Kill(order[0], SimDiskAfter::kKeep);
      cluster_->Await(kj::mv(deposits));
      wrong += WithOtherBalance(2, 30);
      if (!std::ranges::next_permutation(order).found) return wrong;
    }
  }
};

TEST_P(ColdTest, NoCopyKeepsIdleActorsInMemory) {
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

TEST_P(ColdTest, ABackupReadsALargeActorToPatchIt) {
  Begin();
  for (int i = 0; i < 8; ++i) cluster_->Await(At(i).Fill(100'000));
  Cool();
  const uint64_t version = cluster_->NewestMap()->version;
  for (int round = 0; round < 3; ++round) cluster_->Await(Deposit(8));
  Cool();
  EXPECT_EQ(cluster_->NewestMap()->version, version) << "no copy has fallen out of sync";
  cluster_->Kill("a");
  EXPECT_EQ(WithOtherBalance(4, 8), 0);
}

TEST_P(ColdTest, SurviveAFailoverThatUndoesTheirLastChange) {
  EXPECT_EQ(WrongAfterAnUnevenFailover(kNoMutations), 0);
}

TEST_P(ColdTest, WhomANewPrimaryDoesNotReadIsFoundOut) {
  REQUIRE_MUTATIONS();
  static ReplicaMutations mutations;
  mutations.cold_taken_for_absent = true;
  EXPECT_GT(WrongAfterAnUnevenFailover(mutations), 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ColdTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

}  // namespace
}  // namespace troupe
