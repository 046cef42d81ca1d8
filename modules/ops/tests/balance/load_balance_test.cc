// Tests of LoadBalance, which moves busy shards to other nodes. The load must spread, the moves
// must end, and no shard may move back and forth.
#include "troupe/ops/load/load_balance.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "seeds.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// A cluster without processes, with one worker on each node. Messages arrive at once, and each
// move succeeds at once. The nodes have the boot numbers 1 to n.
class LoadedCluster {
 public:
  LoadedCluster(size_t nodes, uint32_t shards, uint32_t replicas = 3) {
    std::vector<Founder> founders(nodes);
    for (size_t i = 0; i < nodes; ++i) {
      founders[i].name = absl::StrCat("n", i + 1);
      founders[i].nonce = {1, i + 1};
      founders[i].types = {{1, "Counter"}};
      balances_.try_emplace(i + 1, i + 1, 0, 1);
    }
    map = Found({7, 7}, {.replicas = replicas, .shards = shards}, founders);
    Run(absl::Minutes(1));  // Evens out the numbers of primaries.
    moves.clear();
  }

  void Run(absl::Duration time) {
    for (const absl::Time end = now_ + time; now_ < end;) {
      now_ += kLoadPeriod;
      for (auto& [node, balance] : balances_) {
        if (!old.contains(node)) Perform(node, balance.OnMeasured(now_, map, Measure(node)));
      }
      Deliver();
      EvenOutCounts();
    }
  }

  std::vector<ShardId> ShardsOf(ReplicaId node) const {
    std::vector<ShardId> shards;
    for (ShardId id = 0; id < map.shards.size(); ++id) {
      if (map.shards[id].primary == node) shards.push_back(id);
    }
    return shards;
  }
  // Gives these loads to the first shards of a node.
  void Heat(ReplicaId node, const std::vector<WorkerShare>& loads) {
    const std::vector<ShardId> shards = ShardsOf(node);
    for (size_t i = 0; i < loads.size(); ++i) demand[shards.at(i)] = loads[i];
  }
  WorkerShare DemandAt(ReplicaId node) const {
    WorkerShare sum = 0;
    for (const auto& [shard, load] : demand) sum += map.shards[shard].primary == node ? load : 0;
    return sum;
  }
  WorkerShare HighestDemand() const {
    WorkerShare highest = 0;
    for (const NodeEntry& node : map.nodes) highest = std::max(highest, DemandAt(node.boot));
    return highest;
  }

  ClusterState map;
  // The load that each shard would cause if its worker thread were not overloaded.
  std::map<ShardId, WorkerShare> demand;
  double noise = 0;         // Each measurement of a shard is off by up to this fraction.
  std::set<ReplicaId> old;  // Nodes that know nothing of loads.
  Random random{1};
  std::set<ShardId> stuck;  // Shards whose hand-overs are given up.
  std::vector<WantedMove> moves;
  size_t messages = 0;

 private:
  LoadMeasurement Measure(ReplicaId node) {
    LoadMeasurement measured{kLoadPeriod, std::vector<absl::Duration>(map.shards.size())};
    const double whole = std::max(kWholeWorker, DemandAt(node));
    for (const auto& [shard, load] : demand) {
      if (map.shards[shard].primary != node) continue;
      const double error = noise * (static_cast<double>(random.Below(2001)) / 1000 - 1);
      measured.spent[shard] = kLoadPeriod * (load * (1 + error) / whole);
    }
    return measured;
  }
  void EvenOutCounts() {
    const ClusterState seen = map;
    if (PlanMoves(seen, 1).empty()) return;
    for (auto& [node, balance] : balances_) {
      const auto planned = PlanMoves(seen, std::max<size_t>(4, seen.shards.size() / 64));
      Perform(node, balance.OnPlannedMoves(now_, seen, planned));
    }
    Deliver();
  }
  void Perform(ReplicaId node, const LoadEffects& effects) {
    for (const auto& [to, message] : effects.send) under_way_.push_back({node, to, message});
    for (const WantedMove& move : effects.moves_for_count) Move(move);
    if (const auto& move = effects.move_for_load) Move({move->shard, node, move->to});
  }
  void Deliver() {
    for (; !under_way_.empty(); under_way_.pop_front()) {
      const auto [from, to, message] = under_way_.front();
      ++messages;
      if (!old.contains(to)) Perform(to, balances_.at(to).OnMessage(now_, map, from, message));
    }
  }
  void Move(const WantedMove& move) {
    if (stuck.contains(move.shard)) return;
    ShardEntry& shard = map.shards[move.shard];
    ASSERT_EQ(shard.primary, move.from);
    ASSERT_TRUE(Contains(shard.isr, move.to));
    shard.primary = move.to;
    ++shard.epoch;
    moves.push_back(move);
  }

  absl::Time now_ = absl::UnixEpoch();
  std::map<ReplicaId, LoadBalance> balances_;
  std::deque<std::tuple<ReplicaId, ReplicaId, LoadMessage>> under_way_;
};

TEST(LoadBalance, SpreadsBusyShardsAndKeepsTheCountsEven) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {300, 300, 300});
  cluster.Run(absl::Seconds(30));
  EXPECT_EQ(cluster.HighestDemand(), 300);
  cluster.Run(absl::Minutes(20));
  EXPECT_EQ(cluster.HighestDemand(), 300);
  EXPECT_EQ(cluster.moves.size(), 4u) << "two busy shards go, and two idle shards come";
  for (ReplicaId node : {1, 2, 3}) EXPECT_EQ(cluster.ShardsOf(node).size(), 16u);
}

TEST(LoadBalance, ALightlyLoadedClusterSendsAndMovesNothing) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {150, 150, 150});
  cluster.Run(absl::Minutes(10));
  EXPECT_EQ(cluster.messages + cluster.moves.size(), 0u);
}

TEST(LoadBalance, OneBusyShardStaysWhereItIs) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {2000, 20, 20});
  cluster.Run(absl::Minutes(10));
  EXPECT_EQ(cluster.messages + cluster.moves.size(), 0u);
}

TEST(LoadBalance, ShortBurstsMoveNothing) {
  LoadedCluster cluster(3, 48);
  for (int burst = 0; burst < 20; ++burst) {
    cluster.Heat(1, {300, 300, 300});
    cluster.Run(absl::Seconds(8));
    cluster.demand.clear();
    cluster.Run(absl::Seconds(2));
  }
  EXPECT_EQ(cluster.moves.size(), 0u);
}

TEST(LoadBalance, NothingMovesForASmallGain) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {300, 300, 300});
  cluster.Heat(2, {450});
  cluster.Heat(3, {450});
  cluster.Run(absl::Minutes(10));
  EXPECT_EQ(cluster.moves.size(), 0u);
}

TEST(LoadBalance, BusyNodesDoNotAllGiveToOneIdleNode) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {450, 450});
  cluster.Heat(2, {450, 450});
  cluster.Run(absl::Minutes(10));
  EXPECT_EQ(cluster.DemandAt(3), 450);
  EXPECT_EQ(cluster.moves.size(), 2u);
}

TEST(LoadBalance, AShardThatHasMovedStaysForSomeTime) {
  LoadedCluster cluster(2, 16);
  cluster.Heat(1, {300, 400});
  cluster.Run(absl::Seconds(12));
  const ShardId moved = cluster.moves.at(0).shard;
  cluster.demand = {{moved, 150}};
  const std::vector<ShardId> there = cluster.ShardsOf(2);
  cluster.demand[there[there[0] == moved]] = 800;
  cluster.Run(LoadBalance::kStay - absl::Seconds(10));
  EXPECT_EQ(cluster.DemandAt(1), 0);
  cluster.Run(absl::Seconds(20));
  EXPECT_EQ(cluster.DemandAt(1), 150);
}

TEST(LoadBalance, TriesAgainIfHandOversAreGivenUp) {
  LoadedCluster cluster(3, 48);
  cluster.Heat(1, {300, 300, 300});
  for (const auto& [shard, load] : cluster.demand) cluster.stuck.insert(shard);
  cluster.Run(absl::Seconds(24));
  cluster.stuck.clear();
  cluster.Run(absl::Seconds(20));
  EXPECT_EQ(cluster.HighestDemand(), 300);
}

TEST(LoadBalance, WaitsUntilTheClusterIsCalm) {
  const std::vector<void (*)(ClusterState&)> troubles = {
      [](ClusterState& map) { map.nodes[3].state = NodeState::kDraining; },
      [](ClusterState& map) { map.nodes[3].state = NodeState::kDown; },
      [](ClusterState& map) { map.shards.back().isr = {map.shards.back().primary}; },
      [](ClusterState& map) {
        map.shards.back().learners = Difference({1, 2, 3, 4}, map.shards.back().isr);
      },
  };
  for (const auto trouble : troubles) {
    LoadedCluster cluster(4, 48);
    const ClusterState calm = cluster.map;
    cluster.Heat(1, {300, 300, 300});
    trouble(cluster.map);
    cluster.Run(absl::Minutes(1));
    cluster.map = calm;
    cluster.Run(absl::Seconds(8));
    EXPECT_EQ(cluster.messages, 0u);
    cluster.Run(absl::Seconds(4));
    EXPECT_EQ(cluster.DemandAt(1), 600);
  }
}

TEST(LoadBalance, NoShardMovesForItsLoadWhileANodeDoesNotTakePart) {
  LoadedCluster cluster(3, 48);
  cluster.old = {3};
  cluster.Heat(1, {300, 300, 300});
  cluster.Run(absl::Minutes(10));
  EXPECT_EQ(cluster.moves.size(), 0u);
}

TEST(LoadBalance, ANodeWithoutPrimariesGetsItsShareOfBusyShards) {
  for (const std::set<ReplicaId>& old : {std::set<ReplicaId>{}, {3}}) {
    LoadedCluster cluster(3, 18);
    cluster.old = old;
    for (ShardId id = 0; id < 18; ++id) {
      cluster.map.shards[id].primary = 1 + id % 2;
      cluster.demand[id] = 100;
    }
    cluster.Run(absl::Seconds(8));
    EXPECT_EQ(cluster.ShardsOf(3).size(), 6u);
  }
}

TEST(LoadBalance, IgnoresMessagesThatMakeNoSense) {
  const ClusterState map = LoadedCluster(3, 6).map;
  LoadBalance balance(1, 0, 1);
  Random random(1);
  for (int i = 0; i < 10000; ++i) {
    const auto share = [&] { return static_cast<uint16_t>(random.Below(65536)); };
    const LoadMessage message{static_cast<LoadMessage::Kind>(random.Below(6)), share(),
                              static_cast<ShardId>(random.Below(9)), random.Below(3), share()};
    EXPECT_FALSE(balance.OnMessage(absl::UnixEpoch(), map, random.Below(6), message).move_for_load);
  }
}

// Under random loads, the balancer must stop moving shards. Most busy shards begin on one node,
// which may be overloaded. With odd seeds, load measurements are off by up to 10 %, so late moves
// are allowed. A shard may return to a node that it has left, to make room for a busier shard. But
// a busy shard must never leave the same node twice.
TEST(LoadBalance, RandomLoadsComeToRest) {
  for (uint64_t seed : SeedsOr(1, 100)) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Random random(seed);
    const size_t nodes = 2 + random.Below(7);
    const auto shards = static_cast<uint32_t>(nodes * (2 + random.Below(12)));
    LoadedCluster cluster(nodes, shards, static_cast<uint32_t>(2 + random.Below(2)));
    const auto below = [&](uint64_t end) { return static_cast<WorkerShare>(random.Below(end)); };
    const uint64_t little = 1 + random.Below(60), much = 100 + random.Below(700);
    for (ShardId id = 0; id < shards; ++id) {
      const bool busy = random.Below(cluster.map.shards[id].primary == 1 ? 2 : 10) == 0;
      cluster.demand[id] = below(busy ? much : little);
    }
    cluster.noise = seed % 2 == 0 ? 0 : 0.1;
    cluster.random = Random(seed);
    const WorkerShare before = cluster.HighestDemand();
    cluster.Run(absl::Minutes(6));
    const size_t early = cluster.moves.size();
    cluster.Run(absl::Minutes(6));
    if (cluster.noise == 0) {
      EXPECT_EQ(cluster.moves.size(), early);
    }
    EXPECT_LE(cluster.HighestDemand(), std::max(before + before / 10, LoadBalance::kBusy));
    std::set<std::pair<ShardId, ReplicaId>> left;
    for (const WantedMove& move : cluster.moves) {
      if (cluster.demand[move.shard] < LoadBalance::kWorthMoving) continue;
      EXPECT_TRUE(left.insert({move.shard, move.from}).second)
          << "shard " << move.shard << " has left node " << move.from << " twice";
    }
  }
}

}  // namespace
}  // namespace troupe
