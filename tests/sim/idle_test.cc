// Tests of an idle cluster: its workers sleep, but nothing is late because of that.
#include "cluster_fixture.h"
#include "mutating.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/worker/ticker.h"

namespace troupe {
namespace {

class IdleTest : public ClusterFixture {
 protected:
  // Starts a Ticker on the client's event loop, and waits until it ticks at its slow, idle rate.
  void StartTicker() {
    Start({"a"});
    timers_ = std::make_unique<kj::TaskSet>(errors_);
    ticker_ = std::make_unique<Ticker>(
        host(), *timers_, [this](absl::Time now, absl::Duration) { ticks_.push_back(now); },
        [this](absl::Time now) { return work_ > now ? work_ : absl::InfiniteFuture(); });
    ticker_->Start();
    cluster_->Run(absl::Seconds(2));
    ticks_.clear();
  }
  Host& host() { return cluster_->world().machine("client").control(); }

  // Starts three nodes, and waits until their shards are idle.
  void StartResting() {
    Start({"a", "b", "c"});
    cluster_->Run(absl::Seconds(3));
  }
  // Partitions the network between a and b. Gossip still shows both nodes as alive. Returns true
  // if, within `limit`, the primaries on each of the two remove the other node from their in-sync
  // replicas.
  bool NoticesAPartitionWithin(absl::Duration limit) {
    const ReplicaId a = cluster_->NewestMap()->FindNode("a")->boot;
    const ReplicaId b = cluster_->NewestMap()->FindNode("b")->boot;
    cluster_->Partition("a", "b");
    const auto waits = [&](const ShardEntry& shard) {
      return (shard.primary == a && Contains(shard.isr, b)) ||
             (shard.primary == b && Contains(shard.isr, a));
    };
    // If a or b is the coordinator, the other one is cut off from it, and cannot get the cluster
    // map changed at once. So the check below skips the primaries on that node, `late`.
    const ReplicaId late = cluster_->Coordinator() == "a"   ? b
                           : cluster_->Coordinator() == "b" ? a
                                                            : 0;
    const auto noticed = [&] {
      const SharedMap map = cluster_->NewestMap();
      return std::ranges::none_of(map->shards, [&](const ShardEntry& shard) {
        return shard.primary != late && waits(shard);
      });
    };
    return cluster_->RunUntil(noticed, limit);
  }

  std::vector<absl::Time> ticks_;
  absl::Time work_ = absl::InfiniteFuture();
  std::unique_ptr<Ticker> ticker_;
  std::unique_ptr<kj::TaskSet> timers_;
};

TEST_P(IdleTest, ATickerRestsUntilItIsWoken) {
  StartTicker();
  cluster_->Run(absl::Seconds(1));
  EXPECT_NEAR(ticks_.size(), 10, 1);
  ticks_.clear();
  ticker_->Wake();
  cluster_->Run(absl::Milliseconds(11));
  EXPECT_EQ(ticks_.size(), 1u);
  cluster_->Run(absl::Milliseconds(500));
  EXPECT_NEAR(ticks_.size(), 50, 4);
}

TEST_P(IdleTest, ARestingTickerTicksWhenWorkIsDue) {
  StartTicker();
  for (int ms = 110; ms < 220; ms += 13) {
    work_ = host().clock().Now() + absl::Milliseconds(ms);
    cluster_->Run(absl::Milliseconds(400));
    EXPECT_LE(*std::ranges::lower_bound(ticks_, work_) - work_,
              Ticker::kTick + absl::Milliseconds(1));
  }
}

TEST_P(IdleTest, ACallToAnIdleNodeGetsTheNodesErrorBeforeItsDeadline) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 8; ++i) {
    cluster_->Run(absl::Milliseconds(2011));
    const CallOptions options{.deadline = absl::Milliseconds(1100)};
    auto counter = client_->Get<Counter>("k" + std::to_string(i), options);
    EXPECT_THAT(ErrorOf(counter.neverRequest().send().ignoreResult()),
                ::testing::HasSubstr("still run"));
  }
}

TEST_P(IdleTest, AnActorWithMalformedBooksRefusesCallsWhileItsNeighboursAnswer) {
  Start({"a"});
  Add("{s}good");  // The shard is served now.
  cluster_->node("a").ForEachReplica([](const ShardReplica& replica) {
    const_cast<ActorStore&>(replica.store())
        .Apply({}, {.actor = CounterId("{s}bad"), .version = {1, 1}, .books = "junk"});
  });
  EXPECT_THAT(ErrorOf(client_->Get<Counter>("{s}bad").addRequest().send().ignoreResult()),
              ::testing::HasSubstr("its books are malformed"));
  EXPECT_EQ(Add("{s}good"), 2u);
}

TEST_P(IdleTest, ActorsThatHaveRestedSurviveFailovers) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 30; ++i) Add("k" + std::to_string(i), i);
  for (const char* node : {"a", "b", "c"}) {
    cluster_->Run(absl::Seconds(15));
    cluster_->Kill(node);
    cluster_->Run(absl::Seconds(1));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  for (int i = 0; i < 30; ++i) EXPECT_EQ(Add("k" + std::to_string(i)), i + 1u);
}

TEST_P(IdleTest, ASilentReplicaOfAnIdleShardLeavesTheInSyncReplicas) {
  StartResting();
  EXPECT_TRUE(NoticesAPartitionWithin(absl::Milliseconds(450))) << cluster_->Describe();
}

// An idle shard sends no heartbeats. It relies on its worker (event loop) to report silent nodes.
// This test switches these reports off, and expects that a network partition then goes unnoticed.
TEST_P(IdleTest, OnlyTheWorkersHeartbeatsFindASilentReplicaOfAnIdleShard) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRestUndisturbed);
  StartResting();
  EXPECT_FALSE(NoticesAPartitionWithin(absl::Seconds(1))) << cluster_->Describe();
}

TEST_P(IdleTest, OnlyShardsThatAreReadWaitForLeasesAfterAKill) {
  Start({"a", "b", "c"});
  const auto id_of = [](const std::string& key) { return ActorId{capnp::typeId<Counter>(), key}; };
  const std::string victim = cluster_->PrimaryOf(id_of("read"));
  std::string unread = "k";
  const auto shard_of = [&](const std::string& key) {
    return ShardOf(id_of(key), *cluster_->NewestMap());
  };
  while (cluster_->PrimaryOf(id_of(unread)) != victim || shard_of(unread) == shard_of("read"))
    unread += "k";
  Add(unread);
  Get("read");
  cluster_->Run(absl::Seconds(3));
  Get("read");
  const absl::Time killed = cluster_->world().Now();
  cluster_->Kill(victim);
  EXPECT_EQ(Add(unread), 2u);
  EXPECT_LT(cluster_->world().Now() - killed, absl::Milliseconds(60));
  EXPECT_EQ(Add("read"), 1u);
  EXPECT_GT(cluster_->world().Now() - killed, absl::Milliseconds(65));
  EXPECT_LT(cluster_->world().Now() - killed, absl::Milliseconds(150));
}

INSTANTIATE_TEST_SUITE_P(Seeds, IdleTest, ::testing::Values(1, 2));

}  // namespace
}  // namespace troupe
