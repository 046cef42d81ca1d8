// Durable types: answered calls are not lost when all nodes end, as long as their disks survive.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "cluster_fixture.h"
#include "mill.h"
#include "seeds.h"
#include "transfers.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class DurableTest : public Transfers<Vault> {
 protected:
  DurableTest() { registry_.Host<VaultActor>({.durable = true}); }

  static void PowerOffAll(sim::Cluster& cluster, Random& random, absl::Duration apart) {
    for (const auto& name : Shuffled(cluster, random)) {
      cluster.PowerOff(name, SimDiskAfter::kKeep);
      if (apart > absl::ZeroDuration()) cluster.Run(random.Below(1000) * apart / 1000);
    }
  }
  static void RestartAll(sim::Cluster& cluster, Random& random) {
    for (const auto& name : Shuffled(cluster, random)) {
      cluster.Restart(name);
      cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(800))));
    }
  }
  static std::vector<std::string> Shuffled(sim::Cluster& cluster, Random& random) {
    auto names = cluster.names();
    for (size_t i = names.size(); i > 1; --i) std::swap(names[i - 1], names[random.Below(i)]);
    return names;
  }
};

TEST_P(DurableTest, TransfersAreWholeThoughAllNodesLosePowerAtOnce) {
  sim::Cluster cluster({.seed = GetParam(), .workers = 1 + GetParam() % 2}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  Fund(cluster, teller);
  Random random(GetParam());
  for (int round = 0; round < 3; ++round) {
    kj::TaskSet asked(errors_);
    for (int i = 0; i < 25; ++i) asked.add(Transfer(teller, random));
    cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(12))));
    PowerOffAll(cluster, random, round == 2 ? absl::Seconds(2) : absl::ZeroDuration());
    cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
    RestartAll(cluster, random);
    ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe() << "\nseed " << GetParam();
  }
  EXPECT_EQ(ReadWhenDone(cluster, teller), kAccounts * kMoney) << "seed " << GetParam();
}

// Accounts pay each other during faults of all kinds. At the end all nodes lose power.
TEST_P(DurableTest, MoneyIsConservedThroughAStorm) {
  sim::Cluster cluster({.seed = GetParam()}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  TransferThroughAStorm(cluster, [&](Random& random) {
    PowerOffAll(cluster, random, absl::ZeroDuration());
    RestartAll(cluster, random);
  });
  if (HasFatalFailure()) return;
  EXPECT_EQ(ReadWhenDone(cluster, teller), kAccounts * kMoney) << "seed " << GetParam();
}

INSTANTIATE_TEST_SUITE_P(Seeds, DurableTest, ::testing::ValuesIn(SeedsOr(1, 10)));

// ---- Disks that fail, stall or are full

class DiskTest : public ClusterFixture {
 protected:
  DiskTest() { registry_.Host<VaultActor>({.durable = true}); }

  Vault::Ref At(const std::string& key) { return client_->Get<Vault>(key); }
  uint64_t Deposit(const std::string& key, uint64_t amount) {
    return cluster_->Await(At(key).Deposit(amount));
  }
  uint64_t Balance(const std::string& key) { return cluster_->Await(At(key).Balance()); }
  std::string PrimaryOf(const std::string& key) {
    return cluster_->PrimaryOf({capnp::typeId<Vault>(), key});
  }
};

TEST_P(DiskTest, OfOneNodeKeepsWhatWasAnsweredWhenItsMemoryIsGone) {
  Start({"a"});
  for (uint64_t i = 1; i <= 300; ++i) EXPECT_EQ(Deposit("x", 1), i);
  cluster_->Await(At("big").Fill(100'000));
  for (uint64_t i = 1; i <= 20; ++i) EXPECT_EQ(Deposit("big", 1), i);
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  cluster_->Restart("a");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Balance("x"), 300u);
  EXPECT_EQ(Balance("big"), 20u);
  EXPECT_EQ(Deposit("x", 1), 301u);
}

TEST_P(DiskTest, TypesInMemoryAreLostWithAllNodesAndDurableOnesBesideThemAreNot) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("memory"), 1u);
  EXPECT_EQ(Deposit("disk", 1), 1u);
  for (const auto& name : cluster_->names()) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster_->names()) cluster_->Restart(name);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Deposit("disk", 1), 2u);
  const auto error = ErrorOf(client_->Get<Counter>("memory").getRequest().send().ignoreResult());
  EXPECT_THAT(error, HasSubstr("StateLost"));
}

// All three nodes lose power, and only b and c restart. Their new processes have never heard from
// node a, so gossip cannot detect that a stopped responding. They must still serve calls within 2
// s.
TEST_P(DiskTest, OfAllNodesButOneAreEnoughAfterALossOfPower) {
  Start({"a", "b", "c"});
  std::vector<std::string> keys;
  for (int i = 0; i < 24; ++i) keys.push_back("k" + std::to_string(i));
  for (const auto& key : keys) EXPECT_EQ(Deposit(key, 1), 1u);
  const std::vector<std::string> names = cluster_->names();
  for (const auto& name : names) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (const std::string name : {"b", "c"}) cluster_->Restart(name);
  const absl::Time began = cluster_->world().Now();
  size_t done = 0;
  for (const auto& key : keys)
    tasks_.add(At(key).Deposit(1).AsPromise().then([&](auto&&) { ++done; }));
  EXPECT_TRUE(cluster_->RunUntil([&] { return done == keys.size(); }));
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(2));
}

// After a power failure, a shard that may have lost data waits until an administrator accepts the
// loss. Actors without state have nothing to lose, so their shards go on (docs/protocol.md P3.21).
TEST_P(DiskTest, TypesWithoutStateGoOnAfterALossOfPower) {
  MillYard yard;
  yard.pause = [](uint32_t) -> kj::Promise<void> { return kj::READY_NOW; };
  registry_ = Registry();
  registry_.Host<VaultActor>({.durable = true});
  registry_.Host<MillActor>([&yard] { return std::make_unique<MillActor>(yard); });
  Start({"a", "b", "c"});
  const auto grind = [&](const std::string& key) {
    return cluster_->Await(client_->Get<Mill>(key).Grind(21, 0));
  };
  EXPECT_EQ(grind("m"), 42u);
  EXPECT_EQ(Deposit("disk", 1), 1u);
  const std::vector<std::string> names = cluster_->names();
  auto open = client_->Get<Mill>("m").Grind(21, 0).AsPromise();
  for (const auto& name : names) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : names) cluster_->Restart(name);
  ASSERT_TRUE(cluster_->RunUntil([&] {
    const auto map = cluster_->NewestMap();
    return cluster_->stable() && std::none_of(map->shards.begin(), map->shards.end(),
                                              [](auto& s) { return s.state == ShardState::kLost; });
  })) << cluster_->Describe();
  EXPECT_THAT(
      ErrorOf(open.ignoreResult()),
      ::testing::AnyOf(
          ::testing::HasSubstr(
              "has restarted empty during the call, so it is not known whether the call ran"),
          ::testing::HasSubstr("StateLost: no replica")));
  cluster_->Run(absl::Seconds(30));  // Until the client has replaced all its old links.
  for (int i = 0; i < 20; ++i) EXPECT_EQ(grind("m" + std::to_string(i)), 42u);
  EXPECT_EQ(Deposit("disk", 1), 2u);
  cluster_ = nullptr;  // Ends the actors before `yard`, which they use.
}

// The client links to the new process before it has the map that tells of the loss.
TEST_P(DiskTest, AnOpenCallDoesNotRunAgainInAShardThatHasBegunAgainUnnoticed) {
  MillYard yard;
  yard.pause = [](uint32_t) -> kj::Promise<void> { return kj::NEVER_DONE; };
  registry_ = Registry();
  registry_.Host<VaultActor>({.durable = true});
  registry_.Host<MillActor>([&yard] { return std::make_unique<MillActor>(yard); });
  Start({"a"});
  auto open = client_->Get<Mill>("m").Grind(21, 0).AsPromise();
  ASSERT_TRUE(cluster_->RunUntil([&] { return yard.begun == 1; }));
  cluster_->Isolate("client");
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  cluster_->Restart("a");
  cluster_->Run(absl::Seconds(5));
  cluster_->Heal();
  EXPECT_THAT(ErrorOf(open.ignoreResult()), HasSubstr("has restarted empty during the call"));
  EXPECT_EQ(yard.begun, 1u);
  cluster_ = nullptr;  // Ends the actors before `yard`, which they use.
}

TEST_P(DiskTest, ThatFailsEndsItsNodeAndTheOthersGoOn) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  const std::string primary = PrimaryOf("x");
  cluster_->world().disk(primary).Set(SimDiskFault::kFail);
  EXPECT_EQ(Deposit("x", 1), 2u);
  EXPECT_THAT(cluster_->WhyEnded(primary), HasSubstr("state of durable types cannot be saved"));
  cluster_->world().disk(primary).Clear(SimDiskFault::kFail);
  cluster_->Restart(primary);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Deposit("x", 1), 3u);
}

// The cluster does not wait forever for a disk that stalls (docs/protocol.md P3.19).
TEST_P(DiskTest, ThatStandsStillIsDoneWithout) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  const std::string primary = PrimaryOf("x");
  for (bool leader : {false, true}) {
    std::string slow = primary;
    for (const auto& name : cluster_->names()) {
      if (!leader && name != primary) slow = name;
    }
    cluster_->world().disk(slow).Set(SimDiskFault::kStall);
    const absl::Time began = cluster_->world().Now();
    EXPECT_EQ(Deposit("x", 1), leader ? 4u : 2u);
    EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(6));
    EXPECT_EQ(Deposit("x", 1), leader ? 5u : 3u);
    EXPECT_EQ(PrimaryOf("x") == primary, !leader);
    cluster_->world().disk(slow).Clear(SimDiskFault::kStall);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
}

TEST_P(DiskTest, ThatIsFullIsDoneWithoutAndItsNodeGoesOn) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("memory"), 1u);
  EXPECT_EQ(Deposit("x", 1), 1u);
  const std::string primary = PrimaryOf("x");
  cluster_->world().disk(primary).Set(SimDiskFault::kFull);
  for (uint64_t i = 2; i <= 5; ++i) EXPECT_EQ(Deposit("x", 1), i);
  EXPECT_NE(PrimaryOf("x"), primary);
  EXPECT_TRUE(cluster_->has(primary)) << cluster_->WhyEnded(primary);
  EXPECT_EQ(Add("memory"), 2u);
  cluster_->world().disk(primary).Clear(SimDiskFault::kFull);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Deposit("x", 1), 6u);
}

// A write to one shard shows that the disk of node a is full. Then the other shards must move their
// primaries away from node a as well, although nobody writes to these shards.
TEST_P(DiskTest, ThatIsFullIsDoneWithoutByShardsThatOweItNothing) {
  Start({"a", "b", "c"});
  std::vector<std::string> keys;
  for (int i = 0; i < 24; ++i) keys.push_back("k" + std::to_string(i));
  for (const auto& key : keys) EXPECT_EQ(Deposit(key, 1), 1u);
  cluster_->world().disk("a").Set(SimDiskFault::kFull);
  const auto first = std::find_if(keys.begin(), keys.end(),
                                  [this](const auto& key) { return PrimaryOf(key) == "a"; });
  EXPECT_EQ(Deposit(*first, 1), 2u);
  cluster_->Run(absl::Seconds(2));
  for (const auto& key : keys) EXPECT_NE(PrimaryOf(key), "a") << key;
}

// The disks of the followers become full while the shard is idle. An idle shard sends no
// heartbeats, so the primary cannot learn of the full disks that way. It must still refuse the very
// first write to the shard.
TEST_P(DiskTest, ThatFillAtTheFollowersOfAnIdleShardRefuseItsFirstChange) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  cluster_->Run(absl::Seconds(2));
  for (const auto& name : cluster_->names()) {
    if (name != PrimaryOf("x")) cluster_->world().disk(name).Set(SimDiskFault::kFull);
  }
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ErrorOf(At("x").Deposit(1).AsPromise().ignoreResult()),
              HasSubstr("kept on are full: nothing was done"));
}

// A primary whose disk is full cannot bring a new replica (a learner) up to date. So the shard's
// only other replica must become the primary first.
TEST_P(DiskTest, ThatFillsWithItsShardsPrimaryAndOneMoreReplicaLeftHandsItOver) {
  Start({"a", "b", "c", "d", "e"});
  EXPECT_EQ(Deposit("x", 1), 1u);
  const std::string first = PrimaryOf("x");
  cluster_->Kill(first);
  ASSERT_TRUE(cluster_->RunUntil([&] { return PrimaryOf("x") != first && PrimaryOf("x") != ""; }));
  cluster_->world().disk(PrimaryOf("x")).Set(SimDiskFault::kFull);
  const absl::Time began = cluster_->world().Now();
  EXPECT_EQ(Deposit("x", 1), 2u);
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(4));
}

// All disks are full at the same time, as happens when they have equal sizes.
TEST_P(DiskTest, ThatAreAllFullRefuseChangesAndKeepTheRestGoing) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("memory"), 1u);
  for (const char* key : {"x", "y"}) EXPECT_EQ(Deposit(key, 1), 1u);
  const std::vector<std::string> names = cluster_->names();
  for (const auto& name : names) cluster_->world().disk(name).Set(SimDiskFault::kFull);
  // This call arrives before the nodes notice that their disks are full. It runs as soon as the
  // disks have room again.
  auto first = At("x").Deposit(10).AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Seconds(1));
  for (int i = 0; i < 10; ++i) {
    const absl::Time asked = cluster_->world().Now();
    const auto error = ErrorOf(At("x").Deposit(100).AsPromise().ignoreResult());
    EXPECT_THAT(error, HasSubstr("kept on are full: nothing was done; call again"));
    EXPECT_LT(cluster_->world().Now() - asked, absl::Seconds(1));
    EXPECT_EQ(Balance("y"), 1u);
    EXPECT_EQ(Add("memory"), static_cast<uint64_t>(i) + 2);
    cluster_->Run(absl::Seconds(1));
  }
  for (const auto& name : names) {
    EXPECT_TRUE(cluster_->has(name)) << cluster_->WhyEnded(name);
    cluster_->world().disk(name).Clear(SimDiskFault::kFull);
  }
  EXPECT_EQ(cluster_->Await(kj::mv(first)), 11u);
  cluster_->Run(absl::Seconds(1));  // Gives each replica time to report that its disk has room.
  EXPECT_EQ(Deposit("x", 1), 12u);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Add("memory"), 12u);
}

// The disk of the primary is full first. Before the primary has handed over its shards, the other
// disks are full, too. Then no voter can store a vote, so no shard can get another primary.
TEST_P(DiskTest, ThatFillOneAfterTheOtherRefuseChangesAndSayWhy) {
  for (int gap : {100, 300, 450, 550}) {
    cluster_ = nullptr;
    Start({"a", "b", "c"});
    for (const char* key : {"x", "y"}) EXPECT_EQ(Deposit(key, 1), 1u);
    const std::string primary = PrimaryOf("x");
    cluster_->world().disk(primary).Set(SimDiskFault::kFull);
    auto first = At("x").Deposit(10).AsPromise().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(gap));
    for (const auto& name : cluster_->names()) {
      cluster_->world().disk(name).Set(SimDiskFault::kFull);
    }
    cluster_->Run(absl::Seconds(2));
    const auto error =
        ErrorOf(At("x").WithDeadline(absl::Seconds(3)).Deposit(100).AsPromise().ignoreResult());
    EXPECT_THAT(error, HasSubstr("are full")) << gap << " ms";
    for (const auto& name : cluster_->names()) {
      cluster_->world().disk(name).Clear(SimDiskFault::kFull);
    }
    EXPECT_EQ(cluster_->Await(kj::mv(first)), 11u);
  }
}

TEST_P(DiskTest, IsNeededToHostADurableType) {
  auto options = Options();
  options.diskless = {"d"};
  Start({"a", "b", "c"}, options);
  EXPECT_THROW(cluster_->Add("d"), kj::Exception);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DiskTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
