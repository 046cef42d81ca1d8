// Tests of hosted types, the actor types that a node can run: which nodes may be in one cluster,
// which types the map lists, and which nodes get replicas and primaries.
#include "troupe/membership/map/hosted_types.h"

#include <algorithm>
#include <set>

#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

const HostedType kC{3, "Card"};

Join Restarting(const ClusterState& state, const std::string& node, Types types) {
  Join command = Rejoin(node, 1000 + state.version, state.FindNode(node)->boot);
  for (const HostedType& type : state.types) command.retires.push_back(type.name);
  return Hosting(command, std::move(types));
}

void Move(ClusterState& state, const WantedMove& move) {
  const ShardEntry& shard = state.shards[move.shard];
  Do(state, MovePrimary{move.shard, shard.epoch, shard.isr_version, move.from, move.to});
}
std::set<ReplicaId> ReplicasOf(const ClusterState& state) {
  std::set<ReplicaId> all;
  for (const ShardEntry& shard : state.shards) {
    for (const ReplicaSet* set : {&shard.isr, &shard.elr, &shard.learners}) {
      all.insert(set->begin(), set->end());
    }
  }
  return all;
}
std::set<ReplicaId> PrimariesOf(const ClusterState& state) {
  std::set<ReplicaId> all;
  for (const ShardEntry& shard : state.shards) all.insert(shard.primary);
  return all;
}

// ---- Which nodes may be in one cluster

TEST(HostedTypes, FitWhenOneSetHoldsTheOther) {
  EXPECT_TRUE(Fit({kA, kB}, {kA, kB}));
  EXPECT_TRUE(Fit({kA, kB}, {kA}));
  EXPECT_TRUE(Fit({kB}, {kA, kB}));
  EXPECT_TRUE(Fit({}, {kA}));
  EXPECT_FALSE(Fit({kA}, {kB}));
  EXPECT_FALSE(Fit({kA, kB}, {kA, kC}));
}

TEST(HostedTypes, AreInTheTableAndAtTheNodesThatSaidSo) {
  ClusterState state = ClusterOf({{kA}, {kA, kB}});
  EXPECT_THAT(state.types, ElementsAre(kA, kB));
  EXPECT_THAT(state.FindNode("a")->types, ElementsAre(1));
  Do(state, Joining("c", {kA, kB, kC}));
  EXPECT_THAT(state.types, ElementsAre(kA, kB, kC));
  EXPECT_THAT(state.FindNode("c")->types, ElementsAre(1, 2, 3));
  EXPECT_EQ(state.FindType(2)->name, "Branch");
  EXPECT_EQ(state.FindType(9), nullptr);
  EXPECT_EQ(ListHostingNodes(state, 2), "b, c");
  EXPECT_EQ(ListHostingNodes(state, 9), "");
}

TEST(HostedTypes, OfAnotherProgramAreRefusedWithWhatEachHosts) {
  const ClusterState state = ClusterOf({{kA, kB}, {kA, kB}, {}});
  const absl::Status refused = Apply(state, Joining("x", {kC})).status();
  EXPECT_EQ(refused.code(), kInvalid);
  EXPECT_THAT(std::string(refused.message()),
              AllOf(HasSubstr("node x hosts Card"), HasSubstr("node a hosts Account, Branch"),
                    HasSubstr("cluster of its own"), HasSubstr("does not fit: a, b")));
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, kC})), kInvalid);
  EXPECT_LT(refused.message().size(), 1024u) << "a longer message would be cut";
}

TEST(HostedTypes, MayDifferAsInARollingUpgrade) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  for (const char* node : {"a", "b", "c"}) Do(state, Restarting(state, node, {kA, kB}));
  EXPECT_THAT(state.FindNode("c")->types, ElementsAre(1, 2));
  for (const char* node : {"a", "b", "c"}) Do(state, Restarting(state, node, {kB}));
  EXPECT_EQ(ListTypes(state.types), "Account, Branch")
      << "the type stays in the table, because stored actors need its name";
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
}

TEST(HostedTypes, OfTheProcessThatIsReplacedDoNotCount) {
  ClusterState state = ClusterOf({{kA}});
  EXPECT_TRUE(Do(state, Restarting(state, "a", {kB})));
}

TEST(HostedTypes, OfNodesThatAreNotThereDoNotCount) {
  ClusterState state = ClusterOf({{kA, kB}, {kA}, {kA}});
  Do(state, MarkDownOf(state, "a"));
  EXPECT_TRUE(Do(state, Joining("x", {kA, kC})));
  EXPECT_EQ(CodeOf(state, ReadmitOf(state, "a")), kInvalid) << "x has joined in the meantime";
  Do(state, MarkDownOf(state, "x"));
  EXPECT_TRUE(Do(state, ReadmitOf(state, "a")));
}

TEST(HostedTypes, OfADrainingNodeStillCount) {
  ClusterState state = ClusterOf({{kA}, {}});
  Do(state, Drain{"a", state.FindNode("a")->boot});
  EXPECT_EQ(CodeOf(state, Joining("x", {kC})), kInvalid);
}

TEST(HostedTypes, HaveTheNameThatTheNewestNodeGivesThem) {
  ClusterState state = ClusterOf({{kA}, {kA}});
  EXPECT_TRUE(Do(state, Joining("x", {{kA.id, "Konto"}})));
  EXPECT_EQ(state.FindType(kA.id)->name, "Konto");
  Do(state, MarkDownOf(state, "a"));
  EXPECT_TRUE(Do(state, ReadmitOf(state, "a")));
}

TEST(HostedTypes, AreBoundedBeforeTheyAreBelieved) {
  const ClusterState state = ClusterOf({{kA}});
  Types many;
  for (uint64_t id = 1; id <= kTypesMax + 1; ++id) many.push_back({id, "T"});
  many[0] = kA;
  EXPECT_EQ(CodeOf(state, Joining("x", many)), kInvalid);
  many.pop_back();
  EXPECT_EQ(CodeOf(state, Joining("x", many)), absl::StatusCode::kOk);
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, kA})), kInvalid);
  EXPECT_EQ(CodeOf(state, Joining("x", {kB, kA})), kInvalid) << "the types are not sorted";
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, {5, ""}})), kInvalid);
  EXPECT_EQ(CodeOf(state, Joining("x", {kA, {5, std::string(kTextBytesMax + 1, 'n')}})), kInvalid);
}

TEST(HostedTypes, ThatNobodyHostsMakeRoom) {
  ClusterState state = ClusterOf({{kA}});
  // Each new program of node a hosts other types than the program before.
  for (uint64_t batch = 1; batch <= 4; ++batch) {
    Types types;
    for (uint64_t i = 0; i < kTypesMax / 2; ++i) types.push_back({batch * 1000 + i, "T"});
    ASSERT_TRUE(Do(state, Restarting(state, "a", types)));
    EXPECT_LE(state.types.size(), kTypesMax);
    EXPECT_TRUE(Validate(state).ok()) << Validate(state);
  }
}

TEST(HostedTypes, AreListedShortly) {
  EXPECT_EQ(ListTypes({kC, kA}), "Account, Card");
  EXPECT_EQ(ListTypes({}), "nothing");
  Types many;
  for (uint64_t id = 1; id <= 9; ++id) many.push_back({id, "T" + std::to_string(id)});
  EXPECT_EQ(ListTypes(many), "T1, T2, T3, T4, T5, T6 and 3 more");
  EXPECT_THAT(ListTypes({{1, std::string(200, 'x')}}), HasSubstr("xxx..."));
}

// ---- Nodes that host no types

TEST(NodesWithoutTypes, GetNoReplicaAtFounding) {
  const ClusterState state = ClusterOf({{kA}, {}, {kA}});
  EXPECT_THAT(ReplicasOf(state), ElementsAre(1, 3));
  EXPECT_THAT(PrimariesOf(state), ElementsAre(1, 3));
  EXPECT_EQ(state.voters.size(), 3u) << "a node without types can be a voter";
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
}

TEST(NodesWithoutTypes, GetNoReplicaByRepairsMovesElectionsOrCommand) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Joining("m", {}));
  const Boot member = state.FindNode("m")->boot;
  EXPECT_EQ(CodeOf(state, AddLearner{0, state.shards[0].epoch, member}),
            absl::StatusCode::kFailedPrecondition);
  Do(state, MarkDownOf(state, "a", MarkDown::Grounds::kProofOfDeath));
  Repair(state);
  for (const WantedMove& move : PlanMoves(state, 100)) EXPECT_NE(move.to, member);
  EXPECT_THAT(ReplicasOf(state), Not(::testing::Contains(member)));
  Do(state, Joining("d", {kA}));
  Repair(state);
  EXPECT_THAT(ReplicasOf(state), ::testing::Contains(state.FindNode("d")->boot));
  EXPECT_THAT(ReplicasOf(state), Not(::testing::Contains(member)));
}

TEST(NodesWithoutTypes, AreNotWhereALostShardStartsAgain) {
  ClusterState state = ClusterOf({{kA}, {}}, 1);
  Do(state, Restarting(state, "a", {}));
  ASSERT_EQ(state.shards[0].state, ShardState::kLost);
  EXPECT_EQ(CodeOf(state, Recover{0, 1}), absl::StatusCode::kFailedPrecondition);
  Do(state, Joining("h", {kA}));
  Do(state, Recover{0, 1});
  EXPECT_EQ(state.shards[0].primary, state.FindNode("h")->boot);
}

TEST(NodesWithoutTypes, DoNotCountForReplicasAndMinIsr) {
  ClusterState state = ClusterOf({{kA}, {kA}, {}, {}});
  EXPECT_EQ(state.roles[0].min_isr, 1u) << "only two nodes can hold replicas";
  Repair(state);
  EXPECT_THAT(PlanRepairs(state, 100), IsEmpty()) << "there cannot be more than two replicas";
  Do(state, Joining("h", {kA}));
  Repair(state);
  EXPECT_EQ(state.roles[0].min_isr, 2u);
  EXPECT_EQ(state.shards[0].isr.size(), 3u);
  Do(state, Joining("i", {}));
  EXPECT_EQ(state.roles[0].min_isr, 2u);
}

TEST(NodesWithoutTypes, ThatCameBackSoDoNotLowerMinIsr) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Restarting(state, "c", {}));
  EXPECT_EQ(state.roles[0].min_isr, 2u);
}

TEST(NodesWithoutTypes, AloneLeaveAllShardsLost) {
  const ClusterState state = ClusterOf({{}, {}});
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
  EXPECT_EQ(state.shards[0].state, ShardState::kLost);
}

// ---- Nodes that host more types than others

TEST(FullerNodes, LeadWhereTheyHaveAReplica) {
  const ClusterState state = ClusterOf({{kA}, {kA, kB}, {kA}, {kA, kB}});
  for (const ShardEntry& shard : state.shards) {
    EXPECT_THAT((std::set<ReplicaId>{2, 4}), ::testing::Contains(shard.primary))
        << "one replica of each shard is on a node that hosts more types";
  }
}

TEST(FullerNodes, AreElected) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Restarting(state, "b", {kA, kB}));
  Repair(state);
  const Boot fuller = state.FindNode("b")->boot;
  const ClusterState before = state;
  Do(state, MarkDownOf(state, "c"));
  std::vector<ReplicaId> heirs;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    if (before.shards[id].primary == 3) heirs.push_back(state.shards[id].primary);
  }
  EXPECT_THAT(heirs, AllOf(Not(IsEmpty()), Each(fuller)));
}

TEST(FullerNodes, TakeOverFromOneThatDrains) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Restarting(state, "b", {kA, kB}));
  Repair(state);
  Do(state, Drain{"c", 3});
  const std::vector<WantedMove> moves = PlanMoves(state, 100);
  ASSERT_THAT(moves, Not(IsEmpty()));
  for (const WantedMove& move : moves) {
    EXPECT_EQ(move.from, 3u);
    EXPECT_EQ(move.to, state.FindNode("b")->boot);
  }
}

TEST(FullerNodes, TakeTheirShareAndKeepWhatTheyHave) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Restarting(state, "b", {kA, kB}));
  Repair(state);
  const Boot fuller = state.FindNode("b")->boot;
  std::vector<WantedMove> moves;
  int rounds = 0;
  while (!(moves = PlanMoves(state, 8)).empty()) {
    ASSERT_LT(++rounds, 20) << "the moves do not end";
    for (const WantedMove& move : moves) {
      EXPECT_NE(move.from, fuller);
      Move(state, move);
    }
  }
  const auto led = std::count_if(state.shards.begin(), state.shards.end(),
                                 [&](const ShardEntry& shard) { return shard.primary == fuller; });
  EXPECT_EQ(led, 4) << "the node must lead 12 / 3 shards, although it hosts more types";
  Do(state, MarkDownOf(state, "c"));
  EXPECT_THAT(PlanMoves(state, 100), Each(testing::Field(&WantedMove::from, testing::Ne(fuller))));
}

// ---- Nodes with a newer schema of a type (P6.8)

HostedType WithStateVersion(HostedType type, int version) {
  type.outline = SharedOutline("v " + std::to_string(version) + "\n");
  return type;
}

TEST(NewerNodes, GetTheShardsThatNeedThemAndLoseNoneToBalancing) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  Do(state, Restarting(state, "b", {WithStateVersion(kA, 1)}));
  Repair(state);
  const Boot newer = state.FindNode("b")->boot;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    ASSERT_EQ(FindNewerReplica(state, id, kA.id), newer);
    Move(state, {id, state.shards[id].primary, newer});
    EXPECT_EQ(FindNewerReplica(state, id, kA.id), 0u);
  }
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty());
  Do(state, Restarting(state, "c", {WithStateVersion(kA, 1)}));
  Repair(state);
  const auto to_c = testing::Field(&WantedMove::to, state.FindNode("c")->boot);
  EXPECT_THAT(PlanMoves(state, 100), AllOf(Not(IsEmpty()), Each(to_c)));
}

TEST(NewerNodes, AreNoneAmongThoseOfOneBuildWhoeverHasRankedThem) {
  ClusterState state = ClusterOf({{kA}, {kA}, {kA}});
  state.format_level = 1;
  for (NodeEntry& node : state.nodes) {
    node.build = node.name == "c" ? 8 : 7;
    node.schema_ranks = {5};  // As a proposer of 1.0.0-rc.1 may have counted.
  }
  Join join = Restarting(state, "a", {kA});
  join.build = 7;
  Do(state, join);
  EXPECT_FALSE(HasOlderSchema(*state.FindNode("a"), *state.FindNode("b")));
  EXPECT_TRUE(HasOlderSchema(*state.FindNode("a"), *state.FindNode("c")));
}

TEST(NewerNodes, ThatAreOlderInAnotherTypeGetNoShardBack) {
  const ClusterState state =
      ClusterOf({{WithStateVersion(kA, 1), kB}, {kA, WithStateVersion(kB, 1)}});
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    EXPECT_EQ(FindNewerReplica(state, id, kA.id), 0u);
    EXPECT_EQ(FindNewerReplica(state, id, kB.id), 0u);
  }
}

}  // namespace
}  // namespace troupe
