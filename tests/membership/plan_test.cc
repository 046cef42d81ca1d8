// Tests of plans: planned repairs make the cluster whole and then stop, and planned moves make the
// load even and then stop.
#include <algorithm>
#include <map>
#include <set>

#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr size_t kAtOnce = 5;  // How many repairs these tests make in a round.

TEST(PlanRepairs, IsEmptyWhenAllIsWell) {
  EXPECT_THAT(PlanRepairs(MakeCluster(3), 100), IsEmpty());
  EXPECT_THAT(PlanRepairs(MakeCluster(1), 100), IsEmpty());
}

TEST(PlanRepairs, GrowsReplicasAndVotersAsNodesJoin) {
  ClusterState state = MakeCluster(1);
  for (int i = 1; i < 5; ++i) {
    Do(state, Rejoin(std::string(1, static_cast<char>('a' + i)), 50 + i, 0));
    Repair(state, kAtOnce);
    EXPECT_EQ(state.voters.size(), i >= 4 ? 5u : i >= 2 ? 3u : 1u);
    for (const ShardEntry& shard : state.shards) {
      EXPECT_EQ(shard.isr.size(), std::min<size_t>(3, i + 1));
    }
  }
  EXPECT_EQ(state.roles[0].min_isr, 2u);
}

TEST(PlanRepairs, GivesAShardThatAnswersNobodySpareLearners) {
  ClusterState state = MakeCluster(9);
  const ShardEntry& shard = state.shards[0];
  Do(state, AlterIsr{0, shard.primary, shard.epoch, shard.isr_version, {shard.primary}});
  size_t added = 0;
  for (const Command& command : PlanRepairs(state, 100)) {
    const auto* add = std::get_if<AddLearner>(&command);
    added += add != nullptr && add->shard == 0;
  }
  EXPECT_EQ(added, 2u)
      << "there must be two more learners, because the primary may not reach the old replicas";
}

TEST(VotersAreWhole, OnlyWhenNoChangeIsUnderWayOrDue) {
  ClusterState state = MakeCluster(3);
  EXPECT_TRUE(VotersAreWhole(state));
  Do(state, Rejoin("c", 90, state.FindNode("c")->boot));
  EXPECT_FALSE(VotersAreWhole(state)) << "c has lost its vote together with its process";
  const std::vector<VoterId> wanted = WantedVoters(state);
  Do(state, SetPendingVoters{state.voters, wanted});
  EXPECT_FALSE(VotersAreWhole(state)) << "a change of the voters has not ended";
  Do(state, AdoptPendingVoters{wanted});
  EXPECT_TRUE(VotersAreWhole(state));
}

TEST(VotersAreWhole, WithTwoOfThreeLeftAsTheyCannotBeMore) {
  ClusterState state = MakeCluster(3);
  Do(state, MarkDownOf(state, "c"));
  EXPECT_TRUE(VotersAreWhole(state)) << "a restarted node must become ready without the third node";
  Do(state, Rejoin("d", 91, 0));
  EXPECT_FALSE(VotersAreWhole(state)) << "three nodes are UP, so there must be three voters";
}

// If the network is partitioned, the coordinator may still reach both parts. Then it may choose
// nodes for new replicas (learners) that the shard's primary cannot reach. So the primary must add
// learners on nodes that it can reach.
TEST(PlanReachableLearners, AreAskedForWhereThePrimaryReachesNoneOfThoseThatThereAre) {
  ClusterState state = MakeCluster(6, 1);
  const ReplicaId primary = state.shards[0].primary;
  state.shards[0].isr = {primary};
  const auto learners = [&](const std::set<std::string>& reached) {
    return PlanReachableLearners(
        state, primary, [&](const NodeEntry& node) { return reached.contains(node.name); });
  };
  EXPECT_THAT(learners({"a", "b", "c", "d", "e", "f"}), IsEmpty())
      << "the coordinator must get the first chance to add learners";
  ReplicaSet others;
  for (const NodeEntry& node : state.nodes) {
    if (node.boot != primary) others.push_back(node.boot);
  }
  state.shards[0].learners = {others[0], others[1]};
  const std::string cut = state.FindBoot(others[0])->name, near = state.FindBoot(others[4])->name;
  EXPECT_THAT(learners({cut, near}), IsEmpty()) << "the primary reaches one of the learners";
  const auto asked = learners({near});
  ASSERT_EQ(asked.size(), 1u);
  EXPECT_EQ(std::get<AddLearner>(asked[0]).replica, others[4]);
  EXPECT_THAT(PlanReachableLearners(state, others[4], [](const auto&) { return true; }), IsEmpty())
      << "this replica is not the primary";
}

TEST(PlanRepairs, BeginsWithTheShardClosestToLoss) {
  ClusterState state = MakeCluster(3, 3);
  ReplicaId primary = state.shards[0].primary;
  Do(state, AlterOf(state, 0, primary == 3 ? ReplicaSet{1, 3} : ReplicaSet{primary, 3}));
  Do(state, AlterOf(state, 2, {state.shards[2].primary}));
  const ReplicaSet learners = state.shards[2].learners;
  for (ReplicaId replica : learners) Do(state, RemoveLearner{2, state.shards[2].epoch, replica});
  std::vector<Command> plan = PlanRepairs(state, 1);
  ASSERT_EQ(plan.size(), 1u);
  EXPECT_EQ(std::get<AddLearner>(plan[0]).shard, 2u);
}

TEST(PlanRepairs, ReplacesADownVoterByAnUpNode) {
  ClusterState state = MakeCluster(4);
  ASSERT_EQ(state.voters[0].node, "a");
  Do(state, MarkDownOf(state, "a"));
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters.size(), 3u);
  EXPECT_EQ(state.voters[2].node, "d");
}

TEST(PlanRepairs, KeepsADownVoterForWantOfAnother) {
  ClusterState state = MakeCluster(3);
  std::vector<VoterId> voters = state.voters;
  Do(state, MarkDownOf(state, "a"));
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters, voters);
  Do(state, Rejoin("a", 90, 1));  // The new process of node a is a new voter.
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters[0], (VoterId{"a", Id128{1, 90}}));
}

TEST(PlanRepairs, LeavesThreeVotersOfFiveWhenTwoAreGoneSoThatAThirdMayDie) {
  ClusterState state = MakeCluster(5);
  Do(state, MarkDownOf(state, "d"));
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters.size(), 5u) << "with four live voters out of five, one more may die";
  Do(state, MarkDownOf(state, "e"));
  Repair(state, kAtOnce);
  ASSERT_EQ(state.voters.size(), 3u);
  for (const VoterId& voter : state.voters) EXPECT_LT(voter.node, "d");
  Do(state, Rejoin("d", 90, state.FindNode("d")->boot));
  Do(state, Rejoin("e", 91, state.FindNode("e")->boot));
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters.size(), 5u);
}

TEST(PlanRepairs, LeavesOneVoterWhenOneOfThreeDrains) {
  ClusterState state = MakeCluster(3);
  Do(state, Drain{"a", 1});
  Repair(state, kAtOnce);
  EXPECT_EQ(state.voters.size(), 1u);
  EXPECT_NE(state.voters[0].node, "a");
  EXPECT_TRUE(Do(state, Leave{"a", 1}));
}

// Executes the planned changes of the voters until there are none left. Returns the set of voters
// after each change.
std::vector<std::string> VoterSetsUntilDone(ClusterState& state) {
  std::vector<std::string> sets;
  while (!VotersAreWhole(state)) {
    const std::vector<VoterId> wanted = WantedVoters(state);
    Do(state, SetPendingVoters{state.voters, wanted});
    Do(state, AdoptPendingVoters{wanted});
    sets.emplace_back();
    for (const VoterId& voter : wanted) sets.back() += voter.node;
  }
  return sets;
}

TEST(PlanRepairs, ComesToOneVoterByWayOfOneThatVotes) {
  ClusterState five = MakeCluster(5);
  for (const char* node : {"b", "c", "d", "e"}) Do(five, Drain{node, five.FindNode(node)->boot});
  EXPECT_THAT(VoterSetsUntilDone(five), ElementsAre("abc", "a"));

  ClusterState replaced = MakeCluster(3);
  Do(replaced, Rejoin("d", 90, 0));
  for (const char* node : {"a", "b", "c"}) {
    Do(replaced, Drain{node, replaced.FindNode(node)->boot});
  }
  EXPECT_THAT(VoterSetsUntilDone(replaced), ElementsAre("a", "d"));
}

TEST(PlanRepairs, ReplacesTheReplicasOfADrainingNode) {
  ClusterState state = MakeCluster(4, 1);
  state.shards[0].isr = {1, 2, 3};
  state.shards[0].primary = 2;
  Do(state, Drain{"a", 1});
  Repair(state, kAtOnce);
  EXPECT_THAT(state.shards[0].isr, ElementsAre(1, 2, 3, 4));
}

TEST(PlanMoves, EvenOutPrimariesAndStop) {
  ClusterState state = MakeCluster(3, 30);
  for (ShardEntry& shard : state.shards) shard.primary = 1;
  EXPECT_EQ(PlanMoves(state, 7).size(), 7u);
  std::map<ReplicaId, int> gained;
  std::vector<WantedMove> moves = PlanMoves(state, 100);
  EXPECT_EQ(moves.size(), 20u);
  for (const WantedMove& move : moves) {
    EXPECT_EQ(move.from, 1u);
    ++gained[move.to];
    Do(state, MovePrimary{move.shard, 1, 1, 1, move.to});
  }
  EXPECT_EQ(gained[2], 10);
  EXPECT_EQ(gained[3], 10);
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty());
}

TEST(PlanMoves, WaitForFullReplicationButNotForADrain) {
  ClusterState state = MakeCluster(3, 30);
  for (ShardEntry& shard : state.shards) shard.primary = 1;
  Do(state, AlterOf(state, 3, {1, 2}));
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty());
  EXPECT_EQ(PlanMoves(state, 100, /*leaver=*/1).size(), 30u);
  Do(state, Drain{"a", 1});
  EXPECT_EQ(PlanMoves(state, 100).size(), 30u);
  EXPECT_THAT(PlanMoves(state, 100, /*leaver=*/2), IsEmpty());
}

TEST(PlanMoves, AvoidANodeWithABlockedWorkerUnlessADrainNeedsIt) {
  ClusterState state = MakeCluster(3, 30);
  for (ShardEntry& shard : state.shards) shard.primary = 1;
  state.bugs.emplace_back().boot = 2;
  const std::vector<WantedMove> moves = PlanMoves(state, 100);
  EXPECT_EQ(std::ranges::count(moves, 2u, &WantedMove::to), 0);
  EXPECT_EQ(moves.size(), 15u);
  state.bugs.emplace_back().boot = 3;
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty());
  EXPECT_EQ(PlanMoves(state, 100, /*leaver=*/1).size(), 30u);
}

// Records a crash of `build` in the next version of the map.
void AddCrash(ClusterState& state, uint64_t build, absl::Duration at = {}) {
  Bug& bug = state.bugs.emplace_back();
  bug.build = build;
  bug.unix_seconds = absl::ToInt64Seconds(at);
  bug.version = ++state.version;
}

TEST(PlanMoves, TakeAllPrimariesFromABuildThatKeepsCrashing) {
  ClusterState state = MakeCluster(3, 30);
  state.nodes[0].build = state.nodes[1].build = 2;
  AddCrash(state, 2);
  AddCrash(state, 2, absl::Hours(2));
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty()) << "they are too far apart";
  AddCrash(state, 2, absl::Hours(2) + absl::Minutes(1));
  const std::vector<WantedMove> moves = PlanMoves(state, 100);
  EXPECT_EQ(std::ranges::count(moves, 3u, &WantedMove::to), 20);
  for (ShardId id = 0; id < 30; ++id) {
    state.shards[id].primary = 3;
    EXPECT_EQ(ReplicaNodes(state).Elect(id, {1, 2, 3}), 3u);
    EXPECT_NE(ReplicaNodes(state).Elect(id, {1, 2}), 0u) << "a bad primary is better than none";
  }
  EXPECT_THAT(PlanMoves(state, 100), IsEmpty());
  EXPECT_EQ(PlanMoves(state, 100, /*leaver=*/3).size(), 30u);
  state.nodes[0].build = 0;
  EXPECT_EQ(PlanMoves(state, 100).size(), 15u);
}

TEST(PlanMoves, DoNotFleeFromOldCrashesToTheFirstNodeOfAnUpdate) {
  ClusterState state = MakeCluster(3, 30);
  AddCrash(state, 0);
  AddCrash(state, 0);
  EXPECT_FALSE(ReplicaNodes(state).KeepsCrashing(1)) << "no other build stands by";
  Join updated = Rejoin("c", 50, 3);
  updated.build = 2;
  Do(state, updated);
  EXPECT_FALSE(ReplicaNodes(state).KeepsCrashing(1));
  AddCrash(state, 0);
  AddCrash(state, 0);
  EXPECT_TRUE(ReplicaNodes(state).KeepsCrashing(1));
}

}  // namespace
}  // namespace troupe
