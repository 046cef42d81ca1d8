// Tests of durable actor types after an operator has declared a cluster or a shard's state lost.
// Nodes must delete the old records on their disks, and these records must not block any node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "recovery_fixture.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/sim/sim_record_store.h"
#include "vault.h"

namespace troupe {
namespace {

// Makes the disk look as if an operator had replaced the data directory by a copy of it.
void CopyInPlace(SimDisk& disk) { disk.CopyFrom(disk); }

class DurableRecoveryTest : public RecoveryFixture {
 protected:
  DurableRecoveryTest() { registry_.Host<VaultActor>({.durable = true}); }

  static void ExpectDone(const OperatorReply& reply) {
    ASSERT_TRUE(reply.status.ok()) << reply.status;
  }
  uint64_t Deposit(const std::string& key, uint64_t amount) {
    return cluster_->Await(client_->Get<Vault>(key).Deposit(amount));
  }
  uint64_t Balance(const std::string& key) {
    return cluster_->Await(client_->Get<Vault>(key).Balance());
  }
  ShardId ShardOfVault(const std::string& key) {
    return ShardOf({capnp::typeId<Vault>(), key}, *cluster_->NewestMap());
  }
  std::string PrimaryOf(const std::string& key) {
    return cluster_->PrimaryOf({capnp::typeId<Vault>(), key});
  }

  std::string why_;  // Why the node that was started alone has ended.
};

// Node c starts alone and creates a cluster of its own. Its disk has records of that cluster's
// shards. But these shards have no actors, so node c may still join the other nodes.
TEST_P(DurableRecoveryTest, ALoneFounderThatHasAnsweredNothingJoinsTheClusterThatListsIt) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  cluster_->Kill("c");
  cluster_->Run(absl::Seconds(3));
  cluster_->Partition("c", "a");
  cluster_->Partition("c", "b");
  Node& c = StartAlone();
  tasks_.add(c.Failed().catch_([this](kj::Exception&& e) { why_ = Words(e); }));
  ASSERT_TRUE(cluster_->RunUntil([&] { return c.ready(); }));
  cluster_->Run(absl::Seconds(3));
  EXPECT_FALSE(cluster_->world().disk("c").record_store().contents().empty());
  cluster_->Heal();
  const Id128 meant = cluster_->node("a").membership().map()->cluster;
  ASSERT_TRUE(cluster_->RunUntil([&] {
    const auto map = c.membership().map();
    return !why_.empty() || (c.ready() && map && map->cluster == meant);
  })) << cluster_->Describe();
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(why_, "");
  EXPECT_EQ(c.membership().notice(), "");
  EXPECT_EQ(Deposit("x", 1), 2u);
}

// An operator declares the state of a shard lost. The old state must not return, even if a disk
// with that state comes back (docs/protocol.md P3.1).
TEST_P(DurableRecoveryTest, ADiskOfAPastThatWasGivenUpIsEmptied) {
  auto options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  for (uint64_t i = 1; i <= 5; ++i) EXPECT_EQ(Deposit("x", 1), i);
  const std::string holder = PrimaryOf("x");
  const ShardId shard = ShardOfVault("x");
  const std::string asked = holder == "a" ? "b" : "a";
  cluster_->PowerOff(holder, SimDiskAfter::kKeep);
  ASSERT_TRUE(
      cluster_->RunUntil([&] { return cluster_->NewestMap()->shards[shard].primary == 0; }));
  ExpectDone(Ask(asked, OperatorRequest::Kind::kDeclareLost, {shard}));
  ExpectDone(Ask(asked, OperatorRequest::Kind::kRecoverShards, {shard}));
  ASSERT_TRUE(
      cluster_->RunUntil([&] { return cluster_->NewestMap()->shards[shard].primary != 0; }));
  cluster_->Run(absl::Seconds(1));  // Gives the client time to get the new cluster map.
  EXPECT_EQ(Deposit("x", 10), 10u);

  // The other nodes leave, so the new state moves to the node with the old disk.
  cluster_->Restart(holder);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  for (const auto& name : std::vector(cluster_->names())) {
    if (name != holder) cluster_->Leave(name);
  }
  ASSERT_TRUE(cluster_->AwaitStable(absl::Minutes(1))) << cluster_->Describe();
  ASSERT_EQ(PrimaryOf("x"), holder);
  EXPECT_EQ(Balance("x"), 10u);
  EXPECT_EQ(Deposit("x", 1), 11u);
  cluster_->PowerOff(holder, SimDiskAfter::kKeep);
  cluster_->Restart(holder);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Balance("x"), 11u);
}

// All nodes start with copies of their data directories, as when the backup of a stopped cluster is
// restored, or when the cluster is moved to other disks.
TEST_P(DurableRecoveryTest, CopiesOfAllDirectoriesGoOnWithWhatWasAnswered) {
  Start({"a", "b", "c"});
  for (uint64_t i = 1; i <= 5; ++i) EXPECT_EQ(Deposit("x", 1), i);
  const std::vector<std::string> names = cluster_->names();
  for (const auto& name : names) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : names) {
    CopyInPlace(cluster_->world().disk(name));
    cluster_->Restart(name);
  }
  ASSERT_TRUE(cluster_->RunUntil([&] {
    const auto map = cluster_->NewestMap();
    return map && map->generation == 2 && cluster_->stable();
  })) << cluster_->Describe();
  EXPECT_EQ(Balance("x"), 5u);
  EXPECT_EQ(Deposit("x", 1), 6u);
}

TEST_P(DurableRecoveryTest, AnOperatorGoesOnWithTheCopiesThatThereAre) {
  Start({"a", "b", "c"});
  for (uint64_t i = 1; i <= 5; ++i) EXPECT_EQ(Deposit("x", 1), i);
  for (const auto& name : std::vector(cluster_->names())) {
    cluster_->PowerOff(name, SimDiskAfter::kKeep);
  }
  for (const std::string name : {"a", "b"}) {  // The disk of c is lost.
    CopyInPlace(cluster_->world().disk(name));
    cluster_->Restart(name);
  }
  cluster_->Run(absl::Seconds(12));
  const auto reply = Ask("b", OperatorRequest::Kind::kNewGeneration);
  ExpectDone(reply);
  const auto map = cluster_->NewestMap();
  for (ShardId shard : reply.shards) EXPECT_FALSE(map->IsDurable(shard)) << shard;
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->node("a").ready(); }))
      << cluster_->Describe();
  EXPECT_EQ(Deposit("x", 1), 6u);
}

// The copies keep trying to go on by themselves, which the original forbids.
TEST_P(DurableRecoveryTest, AnOperatorGoesOnWithTwoOldCopiesAndOneOriginal) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  std::map<std::string, SimDisk> old;
  for (const std::string name : {"a", "b"}) {
    old.try_emplace(name, name, Random(1)).first->second.CopyFrom(cluster_->world().disk(name));
  }
  EXPECT_EQ(Deposit("x", 1), 2u);
  const std::vector<std::string> names = cluster_->names();
  for (const auto& name : names) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (auto& [name, disk] : old) {
    cluster_->world().disk(name).CopyFrom(disk);
    CopyInPlace(cluster_->world().disk(name));
  }
  for (const auto& name : names) cluster_->Restart(name);
  cluster_->Run(absl::Seconds(11 + GetParam() % 5));
  ExpectDone(Ask("a", OperatorRequest::Kind::kNewGeneration));
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Deposit("x", 1), 3u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DurableRecoveryTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
