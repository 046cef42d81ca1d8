// Tests of balancing: nodes that join get their share of replicas and primaries, and after that
// nothing moves.
#include "troupe/membership/map/balance.h"

#include <algorithm>
#include <map>

#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr size_t kAtOnce = 4;

struct Share {
  size_t replicas = 0;
  size_t primaries = 0;
};

// Returns how many replicas and primaries each live node has. Counts only the shards of one role:
// `role` is its index in state.roles.
std::map<std::string, Share> SharesOf(const ClusterState& state, size_t role = 0) {
  std::map<std::string, Share> shares;
  for (const NodeEntry& node : state.nodes) {
    if (node.state == NodeState::kUp) shares[node.name];
  }
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    if (state.RoleOf(id) != role) continue;
    const ShardEntry& shard = state.shards[id];
    for (ReplicaId replica : shard.isr) ++shares[state.FindBoot(replica)->name].replicas;
    if (shard.primary != 0) ++shares[state.FindBoot(shard.primary)->name].primaries;
  }
  return shares;
}

// Balances a cluster without real nodes: executes the planned commands as the coordinator does,
// moves primaries, and lets learners catch up.
class Mover {
 public:
  explicit Mover(ClusterState& state) : state_(state) {}

  // Calls Step() until there is nothing left to do. The test fails if that takes more than `limit`
  // steps.
  void Run(int limit = 2000) {
    for (int step = 0; step < limit; ++step) {
      if (!Step()) return;
    }
    ADD_FAILURE() << "the balancing does not end";
  }

  // Executes all planned changes, and then lets every second learner catch up. Returns false if
  // there was nothing to do.
  bool Step() {
    std::vector<Command> plan = PlanRepairs(state_, 100);
    const Balance balance = PlanBalance(state_, kAtOnce);
    plan.insert(plan.end(), balance.commands.begin(), balance.commands.end());
    for (const Command& command : plan) {
      replicas_moved += std::holds_alternative<AddLearner>(command) && Do(state_, command);
      if (!std::holds_alternative<AddLearner>(command)) Do(state_, command);
    }
    CheckCopies();
    std::vector<WantedMove> moves = PlanMoves(state_, 8);
    for (const WantedMove& move : moves) {
      const ShardEntry& shard = state_.shards[move.shard];
      Do(state_, MovePrimary{move.shard, shard.epoch, shard.isr_version, move.from, move.to});
    }
    primaries_moved += moves.size();
    bool learning = false;
    for (ShardId id = 0; id < state_.shards.size(); ++id) {
      const ShardEntry& shard = state_.shards[id];
      if (shard.learners.empty()) continue;
      learning = true;
      if (++turn_ % 2 == 0) Do(state_, AlterOf(state_, id, Union(shard.isr, shard.learners)));
    }
    return learning || !plan.empty() || !moves.empty();
  }

  size_t replicas_moved = 0;
  size_t primaries_moved = 0;
  size_t least_in_sync = 3;  // The test fails if a shard has fewer in-sync replicas.

 private:
  void CheckCopies() {
    std::map<ReplicaId, size_t> in, out;
    for (ShardId id = 0; id < state_.shards.size(); ++id) {
      const ShardEntry& shard = state_.shards[id];
      EXPECT_GE(shard.isr.size(), least_in_sync) << "shard " << id;
      for (ReplicaId replica : shard.learners) ++in[replica], ++out[shard.primary];
    }
    // When a node was removed, repairs may copy more than kAtOnce shards at once. Tests that remove
    // nodes set least_in_sync to 0, which skips the checks below.
    if (least_in_sync == 0) return;
    for (const auto& [replica, count] : in) EXPECT_LE(count, kAtOnce) << "into " << replica;
    for (const auto& [replica, count] : out) EXPECT_LE(count, kAtOnce) << "out of " << replica;
  }

  ClusterState& state_;
  uint64_t turn_ = 0;
};

void ExpectEven(const ClusterState& state, const char* why, size_t role = 0) {
  const auto shares = SharesOf(state, role);
  double replicas = 0, primaries = 0;
  for (const auto& [name, share] : shares) replicas += share.replicas, primaries += share.primaries;
  replicas /= shares.size();
  primaries /= shares.size();
  for (const auto& [name, share] : shares) {
    EXPECT_NEAR(share.replicas, replicas, std::max(1.0, replicas * 0.2)) << why << ": " << name;
    EXPECT_NEAR(share.primaries, primaries, std::max(1.0, primaries * 0.2)) << why << ": " << name;
  }
}

std::string Named(size_t i) { return std::string(1, static_cast<char>('a' + i)); }

void AddNode(ClusterState& state, size_t number, const std::string& zone = "") {
  Join command = Rejoin(Named(number), 50 + number, 0);
  command.zone = zone;
  ASSERT_TRUE(Do(state, command));
}

TEST(Balance, HasNothingToDoInAClusterThatWasFoundedTogether) {
  for (size_t nodes : {1, 2, 3, 4, 6, 10}) {
    ClusterState state = MakeCluster(nodes, 256);
    Mover mover(state);
    mover.least_in_sync = std::min<size_t>(3, nodes);
    mover.Run();
    EXPECT_LT(mover.replicas_moved, 256 / 5) << nodes << " nodes";
    ExpectEven(state, "founded");
  }
}

TEST(Balance, GivesNodesThatJoinTheirShare) {
  struct Row {
    // `least` is the new nodes' share of all replicas: 3 * shards * joining / (before + joining).
    size_t before, joining, shards, least;
  };
  for (const Row& row : {Row{3, 3, 256, 384}, Row{3, 1, 256, 192}, Row{4, 1, 256, 153},
                         Row{5, 5, 512, 768}, Row{3, 3, 24, 36}, Row{6, 1, 64, 27}}) {
    SCOPED_TRACE(testing::Message() << row.before << "+" << row.joining << ", " << row.shards);
    ClusterState state = MakeCluster(row.before, row.shards);
    for (size_t i = 0; i < row.joining; ++i) AddNode(state, row.before + i);
    Mover mover(state);
    mover.Run();
    ExpectEven(state, "grown");
    EXPECT_LE(mover.replicas_moved, row.least + row.shards / 8) << "too many replicas were moved";
    for (const ShardEntry& shard : state.shards) EXPECT_THAT(shard.isr, SizeIs(3));
    EXPECT_THAT(PlanBalance(state, kAtOnce).commands, IsEmpty())
        << "a balanced cluster needs no further moves";
  }
}

TEST(Balance, WorksWithAnyNumberOfReplicas) {
  for (uint32_t replicas : {1, 2, 4, 5}) {
    SCOPED_TRACE(replicas);
    ClusterState state = MakeCluster(5, 100, replicas);
    for (size_t i = 5; i < 10; ++i) AddNode(state, i);
    Mover mover(state);
    mover.least_in_sync = replicas;
    mover.Run();
    ExpectEven(state, "grown");
    for (const ShardEntry& shard : state.shards) EXPECT_THAT(shard.isr, SizeIs(replicas));
  }
}

TEST(Balance, OfNodesThatJoinOneAfterTheOtherEndsToo) {
  ClusterState state = MakeCluster(3, 256);
  Mover mover(state);
  for (size_t i = 3; i < 6; ++i) {
    AddNode(state, i);
    for (int step = 0; step < 7; ++step) mover.Step();
  }
  mover.Run();
  ExpectEven(state, "grown");
}

TEST(Balance, LosesNothingWhenNodesDieMeanwhile) {
  for (size_t steps : {1, 5, 20, 40}) {
    ClusterState state = MakeCluster(3, 64);
    for (size_t i = 3; i < 6; ++i) AddNode(state, i);
    Mover mover(state);
    for (size_t i = 0; i < steps; ++i) mover.Step();
    mover.least_in_sync = 0;
    Do(state, MarkDownOf(state, "b"));
    for (size_t i = 0; i < 3; ++i) mover.Step();
    Do(state, MarkDownOf(state, "e"));
    mover.Run();
    ExpectEven(state, "two dead");
    for (const ShardEntry& shard : state.shards) EXPECT_THAT(shard.isr, SizeIs(3));
    Do(state, Rejoin("b", 90, state.FindNode("b")->boot));
    mover.Run();
    ExpectEven(state, "one back");
  }
}

TEST(Balance, OfSixThatBecomeThreeByDrain) {
  ClusterState state = MakeCluster(6, 256);
  Mover mover(state);
  mover.least_in_sync = 0;
  for (const char* name : {"d", "e", "f"}) Do(state, Drain{name, state.FindNode(name)->boot});
  mover.Run();
  for (const char* name : {"d", "e", "f"}) {
    EXPECT_TRUE(Do(state, Leave{name, state.FindNode(name)->boot}));
  }
  mover.Run();
  ExpectEven(state, "shrunk");
  for (const ShardEntry& shard : state.shards) EXPECT_THAT(shard.isr, SizeIs(3));
}

TEST(Balance, TakesTheOldReplicaOnlyWhenTheNewOneIsInSync) {
  ClusterState state = MakeCluster(3, 1);
  AddNode(state, 3);
  // One of the shard's three replicas is moving to the fourth node. The new replica is still a
  // learner: it catches up.
  state.shards[0].learners = {4};
  Balance balance = PlanBalance(state, kAtOnce);
  EXPECT_THAT(balance.commands, IsEmpty());
  ASSERT_THAT(balance.under_way, SizeIs(1));
  EXPECT_EQ(balance.under_way[0].to, 4u);
  Do(state, AlterOf(state, 0, {1, 2, 3, 4}));
  balance = PlanBalance(state, kAtOnce);
  ASSERT_THAT(balance.commands, SizeIs(1));
  const auto& leaves = std::get<AlterIsr>(balance.commands[0]);
  EXPECT_THAT(leaves.isr, SizeIs(3));
  EXPECT_TRUE(Contains(leaves.isr, state.shards[0].primary));
}

// Each shard keeps one replica in each of the three zones. In zone z2, three nodes share the zone's
// replicas.
TEST(Balance, KeepsReplicasInDifferentZones) {
  std::vector<Founder> founders;
  for (size_t i = 0; i < 3; ++i) {
    founders.push_back(MakeFounder(Named(i), i + 1));
    founders.back().zone = "z" + std::to_string(i);
  }
  ClusterConfig config;
  config.shards = 60;
  ClusterState state = Found(Id128{7, 7}, config, founders);
  AddNode(state, 3, "z2");
  AddNode(state, 4, "z2");
  Mover mover(state);
  mover.Run();
  const auto shares = SharesOf(state);
  EXPECT_EQ(shares.at("a").replicas, 60u);
  EXPECT_EQ(shares.at("b").replicas, 60u);
  for (const char* name : {"c", "d", "e"}) EXPECT_NEAR(shares.at(name).replicas, 20, 3) << name;
}

TEST(Balance, SpreadsReplicasOverAZoneThatIsNew) {
  std::vector<Founder> founders;
  for (size_t i = 0; i < 4; ++i) {
    founders.push_back(MakeFounder(Named(i), i + 1));
    founders.back().zone = i < 2 ? "old" : "other";
  }
  ClusterConfig config;
  config.shards = 40;
  ClusterState state = Found(Id128{7, 7}, config, founders);
  AddNode(state, 4, "new");
  Mover(state).Run();
  const ReplicaNodes replica_nodes(state);
  for (const ShardEntry& shard : state.shards) {
    std::set<std::string> zones;
    for (ReplicaId replica : shard.isr) zones.insert(replica_nodes.Node(replica)->zone);
    EXPECT_THAT(zones, SizeIs(3));
  }
}

TEST(Balance, IsOfEachShardSetByItself) {
  const HostedType a{1, "A"}, t{2, "T", "gpu"};
  ClusterState state = ClusterOf({{a}, {a}, {a}, {t}, {t}, {t}}, 60);
  Do(state, Joining("g", {a}));
  Do(state, Joining("h", {t}));
  Mover(state).Run();
  const auto of_a = SharesOf(state, state.FindRole(RoleEntry{"default"}.key()));
  const auto of_t = SharesOf(state, state.FindRole(RoleEntry{"gpu"}.key()));
  for (const char* name : {"a", "b", "c", "g"}) {
    EXPECT_NEAR(of_a.at(name).replicas, 45, 5) << name;
    EXPECT_EQ(of_t.at(name).replicas, 0u) << name;
  }
  for (const char* name : {"d", "e", "f", "h"}) {
    EXPECT_NEAR(of_t.at(name).replicas, 45, 5) << name;
    EXPECT_NEAR(of_t.at(name).primaries, 15, 1) << name;
  }
}

// In a rolling upgrade, shards must not move back to nodes that do not host all types (P3.16).
TEST(Balance, MovesNothingToANodeThatHostsFewerTypes) {
  const HostedType a{1, "A"}, b{2, "B"};
  ClusterState state = ClusterOf({{a, b}, {a, b}, {a, b}}, 24);
  Do(state, Joining("d", {a}));
  EXPECT_THAT(PlanBalance(state, kAtOnce).commands, IsEmpty());
  Do(state, Joining("e", {a, b}));
  Mover(state).Run();
  EXPECT_EQ(SharesOf(state).at("d").replicas, 0u);
  EXPECT_GT(SharesOf(state).at("e").replicas, 12u);
}

TEST(Balance, GoesOnBesideAShardThatIsLost) {
  ClusterState state = MakeCluster(3, 64);
  state.shards[5] = ShardEntry{};
  state.shards[5].state = ShardState::kLost;
  for (size_t i = 3; i < 6; ++i) AddNode(state, i);
  Mover mover(state);
  mover.least_in_sync = 0;
  mover.Run();
  ExpectEven(state, "one lost");
}

}  // namespace
}  // namespace troupe
