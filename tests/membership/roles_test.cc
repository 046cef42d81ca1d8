// Tests of roles, which limit the nodes that run an actor type: each role has its own shards, which
// are only on nodes that host the role's types.
#include <algorithm>
#include <map>
#include <set>

#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSubsetOf;

constexpr uint32_t kShards = 6;
const HostedType kT{3, "Trainer", "gpu"}, kU{4, "Tuner", "gpu"};

ClusterState SmallClusterOf(const std::vector<Types>& hosted) { return ClusterOf(hosted, kShards); }
std::set<ReplicaId> ReplicasOf(const ClusterState& state, const std::string& role) {
  const size_t index = state.FindRole(RoleEntry{role}.key());
  std::set<ReplicaId> all;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    if (state.RoleOf(id) != index) continue;
    for (const ReplicaSet* set : {&state.shards[id].isr, &state.shards[id].learners}) {
      all.insert(set->begin(), set->end());
    }
  }
  return all;
}
uint32_t MinIsrOf(const ClusterState& state, const std::string& role) {
  return state.roles[state.FindRole(RoleEntry{role}.key())].min_isr;
}

TEST(Roles, OfFoundersHaveShardsDefaultFirst) {
  const ClusterState state = SmallClusterOf({{kA, kT}, {kA}, {kA}});
  ASSERT_EQ(state.roles.size(), 2u);
  EXPECT_EQ(state.roles[0], (RoleEntry{"default", kShards, 2}));
  EXPECT_EQ(state.roles[1], (RoleEntry{"gpu", kShards, 1}));
  EXPECT_EQ(state.shards.size(), 2 * kShards);
  EXPECT_EQ(state.RoleOf(kShards - 1), 0u);
  EXPECT_EQ(state.RoleOf(kShards), 1u);
  EXPECT_EQ(state.RoleOf(2 * kShards - 1), 1u);
  EXPECT_EQ(state.FirstShardOf(1), kShards);
  EXPECT_EQ(state.RoleOfType(kT.id), 1u);
  EXPECT_EQ(state.RoleOfType(999), 0u);
  EXPECT_THAT(ReplicasOf(state, "default"), ElementsAre(1, 2, 3));
  EXPECT_THAT(ReplicasOf(state, "gpu"), ElementsAre(1));
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
}

TEST(Roles, ThatAreNewGetShardsBehindTheOthersWhichStay) {
  ClusterState state = SmallClusterOf({{kA}, {kA}, {kA}});
  const ClusterState before = state;
  Do(state, Joining("g", {kT}));
  ASSERT_EQ(state.shards.size(), 2 * kShards);
  for (ShardId id = 0; id < kShards; ++id) EXPECT_EQ(state.shards[id], before.shards[id]) << id;
  for (ShardId id = kShards; id < 2 * kShards; ++id) {
    EXPECT_EQ(state.shards[id].primary, 4u);
    EXPECT_EQ(state.shards[id].epoch, 1u);
    EXPECT_THAT(state.shards[id].isr, ElementsAre(4));
  }
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
  Do(state, Joining("h", {kA, kT}));
  EXPECT_EQ(state.shards.size(), 2 * kShards) << "once";
}

TEST(Roles, KeepToTheirNodes) {
  ClusterState state = SmallClusterOf({{kA}, {kA}, {kT}, {kT}, {kA, kT}});
  Repair(state);
  Do(state, MarkDownOf(state, "b"));
  Do(state, MarkDownOf(state, "c"));
  Repair(state);
  for (const WantedMove& move : PlanMoves(state, 100)) {
    EXPECT_GT(ReplicaNodes(state).TypesAt(move.to, move.shard), 0u);
  }
  EXPECT_THAT(ReplicasOf(state, "default"), ElementsAre(1, 5));
  EXPECT_THAT(ReplicasOf(state, "gpu"), ElementsAre(4, 5));
  EXPECT_EQ(CodeOf(state, AddLearner{kShards, state.shards[kShards].epoch, 1}),
            absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(CodeOf(state, AddLearner{0, state.shards[0].epoch, 4}),
            absl::StatusCode::kFailedPrecondition);
}

TEST(Roles, HaveAMinIsrOfTheirOwn) {
  ClusterState state = SmallClusterOf({{kA}, {kA}, {kA}, {kT}});
  EXPECT_EQ(MinIsrOf(state, "default"), 2u);
  EXPECT_EQ(MinIsrOf(state, "gpu"), 1u);
  Do(state, Joining("e", {kT}));
  Do(state, Joining("f", {kT}));
  EXPECT_EQ(MinIsrOf(state, "gpu"), 1u) << "the new nodes have no replicas yet";
  Repair(state);
  EXPECT_EQ(MinIsrOf(state, "gpu"), 2u);
  EXPECT_EQ(state.min_isr(0), 2u);
  Do(state, MarkDownOf(state, "e"));
  Do(state, MarkDownOf(state, "f"));
  EXPECT_EQ(MinIsrOf(state, "gpu"), 2u);
  for (ShardId id = kShards; id < 2 * kShards; ++id) {
    EXPECT_EQ(state.shards[id].elr.size(), 1u)
        << "a removed replica can still be elected while the role's min_isr is not reached";
  }
}

TEST(Roles, AreEvenedOutEachByItself) {
  ClusterState state = SmallClusterOf({{kA, kT}, {kA}});
  Do(state, Joining("g", {kA, kT}));
  Repair(state);
  int rounds = 0;
  std::vector<WantedMove> moves;
  while (!(moves = PlanMoves(state, 8)).empty()) {
    ASSERT_LT(++rounds, 20) << "the moves do not end";
    for (const WantedMove& move : moves) {
      const ShardEntry& shard = state.shards[move.shard];
      Do(state, MovePrimary{move.shard, shard.epoch, shard.isr_version, move.from, move.to});
    }
  }
  std::map<std::pair<size_t, ReplicaId>, int> led;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    ++led[{state.RoleOf(id), state.shards[id].primary}];
  }
  for (ReplicaId replica : {1, 2, 3}) EXPECT_EQ((led[{0, replica}]), 2) << replica;
  for (ReplicaId replica : {1, 3}) EXPECT_EQ((led[{1, replica}]), 3) << replica;
}

TEST(Roles, AreComparedEachByItself) {
  const ClusterState state = SmallClusterOf({{kA, kB}, {kA, kT}});
  EXPECT_EQ(CodeOf(state, Joining("x", {kT, kU})), absl::StatusCode::kOk);
  EXPECT_EQ(CodeOf(state, Joining("x", {kA})), absl::StatusCode::kOk);
  const absl::Status refused = Apply(state, Joining("x", {kA, kU})).status();
  EXPECT_EQ(refused.code(), kInvalid);
  EXPECT_THAT(std::string(refused.message()),
              AllOf(HasSubstr("node x hosts Account, Tuner (gpu)"),
                    HasSubstr("node b hosts Account, Trainer (gpu)"),
                    HasSubstr("compared for each role"), HasSubstr("does not fit: b")));
}

TEST(Roles, AreKeptByTypes) {
  ClusterState state = SmallClusterOf({{kA, kT}, {kA}});
  const HostedType moved{kT.id, kT.name, "default"};
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, moved})), kInvalid);
  Do(state, MarkDownOf(state, "a"));
  const absl::Status refused = Apply(state, Joining("x", {kA, moved})).status();
  EXPECT_EQ(refused.code(), kInvalid) << "the actors of this type are in the shards of gpu";
  EXPECT_THAT(std::string(refused.message()),
              AllOf(HasSubstr("Trainer in role default"), HasSubstr("shards of role gpu")));
}

TEST(Roles, AreBounded) {
  const ClusterState state = SmallClusterOf({{kA}});
  Types types = {kA};
  for (uint64_t i = 1; i < kRolesMax; ++i) types.push_back({10 + i, "T", "r" + std::to_string(i)});
  EXPECT_EQ(CodeOf(state, Joining("x", types)), absl::StatusCode::kOk);
  types.push_back({100, "T", "one-more"});
  EXPECT_EQ(CodeOf(state, Joining("x", types)), kInvalid);
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, {5, "T", ""}})), kInvalid);
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, {5, "T", std::string(kTextBytesMax + 1, 'r')}})),
            kInvalid);
}

}  // namespace
}  // namespace troupe
