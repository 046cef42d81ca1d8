// Tests of ClusterState, which contains the cluster map that the voters agree on: what each command
// does, and which rules always hold.
#include "troupe/membership/map/cluster_state.h"

#include <algorithm>
#include <map>

#include "cluster_fixture.h"
#include "gmock/gmock.h"
#include "mutating.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Grounds = MarkDown::Grounds;

// Returns a cluster with one shard on nodes a, b and c (replicas 1, 2 and 3). Replica `primary` is
// the primary.
ClusterState OneShard(ReplicaId primary, size_t nodes = 3) {
  ClusterState state = MakeCluster(nodes, 1);
  state.shards[0].isr = {1, 2, 3};
  state.shards[0].primary = primary;
  return state;
}

// Expects that `command` is refused, and that the reason is the rule which `mutation` switches off.
void ExpectRefusedBy(const Mutation& mutation, const ClusterState& state, const Command& command) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(mutation, broken);
    EXPECT_EQ(Apply(state, command).status().code(), broken ? absl::StatusCode::kOk : kRefused);
  }
}

TEST(Found, SpreadsShardsEvenlyOverThreeNodes) {
  ClusterState state = MakeCluster(3, 256);
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
  EXPECT_EQ(state.version, 3u);
  EXPECT_EQ(state.roles[0].min_isr, 2u);
  EXPECT_EQ(state.voters.size(), 3u);
  std::map<ReplicaId, int> primaries;
  for (const ShardEntry& shard : state.shards) {
    EXPECT_THAT(shard.isr, ElementsAre(1, 2, 3));
    ++primaries[shard.primary];
  }
  for (auto [replica, count] : primaries) EXPECT_LE(count, 86) << replica;
}

TEST(Found, OneAndTwoNodesHaveOneVoterAndMinIsrOne) {
  for (size_t nodes : {1, 2}) {
    ClusterState state = MakeCluster(nodes);
    EXPECT_EQ(state.roles[0].min_isr, 1u);
    EXPECT_EQ(state.voters.size(), 1u);
    EXPECT_EQ(state.shards[0].isr.size(), nodes);
  }
  EXPECT_EQ(MakeCluster(5).voters.size(), 5u);
}

TEST(Found, SpreadsReplicasOverZones) {
  std::vector<Founder> founders;
  for (int i = 0; i < 6; ++i) {
    founders.push_back(MakeFounder(std::string(1, static_cast<char>('a' + i)), i + 1));
    founders.back().zone = i < 4 ? "east" : i == 4 ? "west" : "north";
  }
  ClusterConfig config;
  config.shards = 32;
  for (const ShardEntry& shard : Found(Id128{1, 1}, config, founders).shards) {
    EXPECT_THAT(shard.isr, ElementsAre(::testing::Le(4), 5, 6));
  }
}

TEST(Join, GivesTheNextVersionAsBootAndTheSameAnswerAgain) {
  ClusterState state = MakeCluster(3);
  Join command = Rejoin("d", 40, 0);
  EXPECT_TRUE(Do(state, command));
  EXPECT_EQ(state.version, 4u);
  EXPECT_EQ(state.FindNode("d")->boot, 4u);
  ClusterState again = state;
  EXPECT_FALSE(Do(again, command));
  EXPECT_EQ(again, state);
}

TEST(Join, IsRefusedWhenItReplacesAnotherBootThanTheCurrent) {
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(CodeOf(state, Rejoin("a", 40, 0)), kRefused);
  ExpectRefusedBy(kReplacesAnyBoot, state, Rejoin("a", 40, 2));
  EXPECT_EQ(CodeOf(state, Rejoin("new", 40, 9)), kRefused);
}

TEST(Join, DoesNotReplaceALiveNodeWithoutItsDataLock) {
  ClusterState state = MakeCluster(3);
  Join command = Rejoin("a", 40, 1);
  command.holds_data_lock = false;
  EXPECT_EQ(CodeOf(state, command), absl::StatusCode::kPermissionDenied);
  Do(state, MarkDownOf(state, "a"));
  EXPECT_TRUE(Do(state, command));
}

TEST(Join, RefusesStorageThatALiveNodeOfAnotherNameUses) {
  ClusterState state = MakeCluster(3);
  Join d = Rejoin("d", 40, 0), e = Rejoin("e", 41, 0);
  d.storage = e.storage = Id128{5, 5};
  Do(state, d);
  EXPECT_EQ(CodeOf(state, e), kRefused);
}

TEST(Join, EvictsReplicasThatNoLongerExistAndNamesTheDeadBoot) {
  ClusterState state = OneShard(1);
  Do(state, Rejoin("a", 40, 1));
  const ShardEntry& shard = state.shards[0];
  EXPECT_THAT(shard.isr, ElementsAre(2, 3));
  EXPECT_THAT(shard.elr, IsEmpty());
  EXPECT_NE(shard.primary, 1u);
  EXPECT_EQ(shard.epoch, 2u);
  EXPECT_EQ(shard.no_wait, 1u);
}

TEST(Join, OfALastReplicaMakesTheShardLost) {
  ClusterState state = OneShard(1);
  Do(state, Rejoin("b", 50, 2));
  Do(state, Rejoin("c", 51, 3));
  EXPECT_THAT(state.shards[0].isr, ElementsAre(1));
  Do(state, Rejoin("a", 52, 1));
  const ShardEntry& shard = state.shards[0];
  EXPECT_EQ(shard.state, ShardState::kLost);
  EXPECT_EQ(shard.primary, 0u);
  EXPECT_THAT(shard.isr, IsEmpty());
  EXPECT_TRUE(Validate(state).ok());
}

TEST(MarkDown, ElectsFromTheIsrAndOnlyTouchesThatNodesShards) {
  ClusterState state = MakeCluster(5, 64);
  ClusterState before = state;
  Do(state, MarkDownOf(state, "a"));
  std::map<ReplicaId, int> heirs;
  for (ShardId id = 0; id < 64; ++id) {
    const ShardEntry &old = before.shards[id], &now = state.shards[id];
    if (std::count(old.isr.begin(), old.isr.end(), 1u) == 0) {
      EXPECT_EQ(old, now);
      continue;
    }
    EXPECT_EQ(now.isr.size(), 2u);
    EXPECT_EQ(now.isr_version, old.isr_version + 1);
    EXPECT_EQ(now.epoch, old.epoch + (old.primary == 1 ? 1 : 0));
    EXPECT_EQ(now.no_wait, 0u);
    if (old.primary == 1) ++heirs[now.primary];
  }
  EXPECT_GE(heirs.size(), 3u) << "the new primaries are on too few nodes";
}

TEST(MarkDown, OfAStaleBootOrReadmissionCountIsRefused) {
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(CodeOf(state, MarkDown{"a", 2, 0}), kRefused);
  EXPECT_EQ(CodeOf(state, MarkDown{"x", 2, 0}), absl::StatusCode::kNotFound);
  MarkDown delayed = MarkDownOf(state, "a");
  Do(state, delayed);
  EXPECT_FALSE(Do(state, delayed));
  Do(state, ReadmitOf(state, "a"));
  EXPECT_EQ(state.FindNode("a")->readmissions, 1u);
  ExpectRefusedBy(kMarkDownIgnoresReadmissions, state, delayed);
}

TEST(MarkDown, ByProofNamesTheBootForThatEpochAlone) {
  ClusterState state = OneShard(1);
  Do(state, MarkDownOf(state, "a", Grounds::kProofOfDeath));
  EXPECT_EQ(state.shards[0].no_wait, 1u);
  ReplicaId heir = state.shards[0].primary;
  Do(state, MarkDownOf(state, state.FindBoot(heir)->name));
  EXPECT_EQ(state.shards[0].epoch, 3u);
  EXPECT_EQ(state.shards[0].no_wait, 0u);
}

TEST(MarkDown, OfABlockedNodeFreesItsOtherShardsOnceIfOneNeedsIt) {
  ClusterState state = MakeCluster(3);
  const Boot boot = state.shards[0].primary;
  ASSERT_TRUE(Do(state, AlterOf(state, 0, {boot})));
  state.shards[0].elr.clear();
  const std::string node = state.FindBoot(boot)->name;
  const auto blocked = [&](MarkDown::Grounds grounds) {
    MarkDown mark_down = MarkDownOf(state, node);
    mark_down.grounds = grounds;
    mark_down.bug =
        Bug{.node = node, .boot = boot, .number = 1, .cause = "", .key = "", .place = ""};
    return mark_down;
  };
  EXPECT_EQ(CodeOf(state, blocked(MarkDown::Grounds::kStuck)), kRefused);
  ASSERT_TRUE(Do(state, blocked(MarkDown::Grounds::kEvidence)));
  EXPECT_EQ(std::ranges::count(state.shards, boot, &ShardEntry::primary), 0);
  ASSERT_TRUE(Do(state, ReadmitOf(state, node)));
  EXPECT_EQ(std::ranges::count(state.shards, boot, &ShardEntry::primary), 1);
  EXPECT_EQ(CodeOf(state, blocked(MarkDown::Grounds::kEvidence)), kRefused);
}

// Reports the crash of an earlier process of node a, and returns its record.
Bug Crashed(ClusterState& state, CrashBlame blame, uint64_t call, int64_t unix_seconds = 0) {
  const Boot boot = 1000 + state.version;
  const Bug bug{.node = "a",
                .boot = boot,
                .cause = "SIGABRT",
                .unix_seconds = unix_seconds,
                .blame = blame,
                .key = "k",
                .place = "p",
                .call = call,
                .caller = Caller::kKnown,
                .suspects = {1, 2}};
  Do(state, MarkDown{.node = "a", .boot = boot, .bug = bug});
  return state.bugs.back();
}

TEST(MarkDown, ConvictsARunOnTrialOnlyIfARecentCrashHasNamedIt) {
  using enum CrashBlame;
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 1).blame, kWasOnTrial);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 2).blame, kWasOnTrial) << "another call";
  EXPECT_EQ(Crashed(state, kWasRunning, 1).blame, kWasRunning) << "it did not run apart";
  EXPECT_EQ(Crashed(state, kWasOnTrial, 1).blame, kConvicted);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 2, 3600).blame, kWasOnTrial) << "an hour later";
}

TEST(MarkDown, KeepsProvenBugsThroughACrashLoop) {
  ClusterState state = MakeCluster(3);
  Crashed(state, CrashBlame::kCertain, 1);
  for (size_t i = 0; i < 2 * kBugsMax; ++i) Crashed(state, CrashBlame::kNobody, 0);
  EXPECT_EQ(state.bugs.front().blame, CrashBlame::kCertain);
  EXPECT_EQ(state.bugs.size(), 1 + kUnprovenCrashesMax);
  const auto has_suspects = [](const Bug& bug) { return !bug.suspects.empty(); };
  EXPECT_EQ(std::ranges::count_if(state.bugs, has_suspects), ptrdiff_t{kCrashesWithSuspectsMax});
  EXPECT_TRUE(has_suspects(state.bugs.back()));
}

TEST(MarkDown, NeverRemovesTheLastReplicas) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1, 2}));
  Do(state, MarkDownOf(state, "b"));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2));
  Do(state, MarkDownOf(state, "a"));
  const ShardEntry& shard = state.shards[0];
  EXPECT_EQ(shard.state, ShardState::kNoPrimary);
  EXPECT_EQ(shard.primary, 0u);
  EXPECT_THAT(shard.isr, ElementsAre(1));
  EXPECT_THAT(shard.elr, ElementsAre(2));
  // Node c is UP, but it cannot become the primary: its replica left the in-sync replicas (ISR)
  // before the nodes died.
  EXPECT_EQ(state.FindNode("c")->state, NodeState::kUp);
}

TEST(MarkDown, ElectsFromElrWhenNoIsrReplicaIsUp) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1}));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2, 3));
  Do(state, MarkDownOf(state, "a"));
  const ShardEntry& shard = state.shards[0];
  EXPECT_EQ(shard.state, ShardState::kActive);
  EXPECT_THAT(shard.isr, ElementsAre(shard.primary));
  EXPECT_THAT(shard.elr, ElementsAre(1, shard.primary == 2 ? 3 : 2));
}

TEST(MarkDown, RemovesLearners) {
  ClusterState state = OneShard(1, 4);
  Do(state, AddLearner{0, 1, 4});
  EXPECT_THAT(state.shards[0].learners, ElementsAre(4));
  Do(state, MarkDownOf(state, "d"));
  EXPECT_THAT(state.shards[0].learners, IsEmpty());
}

TEST(AlterIsr, ThatWasToAddALearnerFailsForEverWhenTheLearnerHasGone) {
  ClusterState state = OneShard(1, 4);
  Do(state, AddLearner{0, 1, 4});
  AlterIsr delayed = AlterOf(state, 0, {1, 2, 3, 4});
  Do(state, MarkDownOf(state, "d"));
  Do(state, ReadmitOf(state, "d"));
  Do(state, AddLearner{0, 1, 4});
  EXPECT_EQ(CodeOf(state, delayed), kRefused)
      << "the replica may have been dropped in the meantime";
  EXPECT_TRUE(Do(state, AlterOf(state, 0, {1, 2, 3, 4})));
}

TEST(Readmit, ElectsWaitingReplicasAtOnce) {
  ClusterState state = OneShard(1);
  for (const char* node : {"a", "b", "c"}) Do(state, MarkDownOf(state, node));
  ASSERT_EQ(state.shards[0].state, ShardState::kNoPrimary);
  ReplicaId last = state.shards[0].isr.front();
  ASSERT_THAT(state.shards[0].isr, ElementsAre(last));
  Epoch epoch = state.shards[0].epoch;
  Boot in_elr = state.shards[0].elr.front();
  Readmit command = ReadmitOf(state, state.FindBoot(in_elr)->name);
  Do(state, command);
  EXPECT_EQ(state.shards[0].primary, in_elr);
  EXPECT_EQ(state.shards[0].epoch, epoch + 1);
  EXPECT_THAT(state.shards[0].elr, ElementsAre(last));
  EXPECT_FALSE(Do(state, command));
}

TEST(Readmit, OfANodeThatWasMarkedDownAgainIsRefused) {
  ClusterState state = MakeCluster(3);
  Do(state, MarkDownOf(state, "a"));
  Readmit delayed = ReadmitOf(state, "a");
  Do(state, delayed);
  Do(state, MarkDownOf(state, "a"));
  EXPECT_EQ(CodeOf(state, delayed), kRefused);
}

TEST(AlterIsr, IsCompareAndSetOnEpochAndIsrVersion) {
  ClusterState state = OneShard(1);
  AlterIsr shrink = AlterOf(state, 0, {1, 2});
  EXPECT_TRUE(Do(state, shrink));
  EXPECT_EQ(state.shards[0].isr_version, 2u);
  EXPECT_FALSE(Do(state, shrink));  // The second time, nothing is left to change.
  AlterIsr stale = shrink;
  stale.isr = {1};
  EXPECT_EQ(CodeOf(state, stale), kRefused);
  AlterIsr old_epoch = AlterOf(state, 0, {1});
  old_epoch.epoch = 0;
  EXPECT_EQ(CodeOf(state, old_epoch), kRefused);
  AlterIsr other_primary = AlterOf(state, 0, {1});
  other_primary.primary = 2;
  EXPECT_EQ(CodeOf(state, other_primary), kRefused);
}

TEST(AlterIsr, AddsOnlyLearnersOnUpNodesAndKeepsThePrimary) {
  ClusterState state = OneShard(1, 4);
  ExpectRefusedBy(kIsrTakesAnyone, state, AlterOf(state, 0, {1, 2, 3, 4}));
  EXPECT_EQ(CodeOf(state, AlterOf(state, 0, {2, 3})), kInvalid);
  EXPECT_EQ(CodeOf(state, AlterOf(state, 0, {2, 1})), kInvalid);
  Do(state, AddLearner{0, 1, 4});
  ClusterState draining = state;
  Do(draining, Drain{"d", 4});
  EXPECT_EQ(CodeOf(draining, AlterOf(draining, 0, {1, 2, 3, 4})), kRefused);
  Do(state, AlterOf(state, 0, {1, 2, 3, 4}));
  EXPECT_THAT(state.shards[0].isr, ElementsAre(1, 2, 3, 4));
  EXPECT_THAT(state.shards[0].learners, IsEmpty());
}

TEST(AlterIsr, FillsElrBelowMinIsrAndEmptiesItAtMinIsr) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1}));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2, 3));
  EXPECT_THAT(state.shards[0].learners, ElementsAre(2, 3))
      << "the removed replicas must become learners, because answers wait for them";
  EXPECT_FALSE(Do(state, AddLearner{0, 1, 2}));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2, 3));
  Do(state, AlterOf(state, 0, {1, 2}));
  EXPECT_THAT(state.shards[0].elr, IsEmpty());
}

TEST(AddLearner, NeedsTheEpochAndAnUpNode) {
  ClusterState state = OneShard(1, 4);
  EXPECT_EQ(CodeOf(state, AddLearner{0, 2, 4}), kRefused);
  EXPECT_EQ(CodeOf(state, AddLearner{9, 1, 4}), absl::StatusCode::kNotFound);
  EXPECT_EQ(CodeOf(state, AddLearner{0, 1, 77}), kRefused);
  EXPECT_FALSE(Do(state, AddLearner{0, 1, 2}));  // This replica is in sync already.
  EXPECT_TRUE(Do(state, AddLearner{0, 1, 4}));
  EXPECT_FALSE(Do(state, AddLearner{0, 1, 4}));
  EXPECT_TRUE(Do(state, RemoveLearner{0, 1, 4}));
  EXPECT_FALSE(Do(state, RemoveLearner{0, 1, 4}));
}

TEST(MovePrimary, IsAPlannedHandoffThatNamesTheOldPrimary) {
  ClusterState state = OneShard(1);
  MovePrimary move{0, 1, 1, 1, 2};
  EXPECT_TRUE(Do(state, move));
  EXPECT_EQ(state.shards[0].primary, 2u);
  EXPECT_EQ(state.shards[0].epoch, 2u);
  EXPECT_EQ(state.shards[0].no_wait, 1u);
  EXPECT_THAT(state.shards[0].isr, ElementsAre(1, 2, 3));
  EXPECT_FALSE(Do(state, move));
  EXPECT_EQ(CodeOf(state, MovePrimary{0, 1, 1, 1, 3}), kRefused);
}

TEST(MovePrimary, NeedsAnElectableUpTarget) {
  ClusterState state = OneShard(1, 4);
  EXPECT_EQ(CodeOf(state, MovePrimary{0, 1, 1, 1, 4}), kRefused);
  EXPECT_EQ(CodeOf(state, MovePrimary{0, 1, 1, 1, 1}), kInvalid);
  ExpectRefusedBy(kMoveWithoutCompare, state, MovePrimary{0, 1, 7, 1, 2});
  Do(state, Drain{"b", 2});
  EXPECT_EQ(CodeOf(state, MovePrimary{0, 1, 1, 1, 2}), kRefused);
}

TEST(MovePrimary, OfAPrimaryThatResignsElectsFromElr) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1}));
  MovePrimary resign{0, 1, 2, 1, 0};
  EXPECT_TRUE(Do(state, resign));
  const ShardEntry& shard = state.shards[0];
  EXPECT_NE(shard.primary, 1u);
  EXPECT_THAT(shard.isr, ElementsAre(shard.primary));
  EXPECT_THAT(shard.elr, ElementsAre(1, shard.primary == 2 ? 3 : 2));
  EXPECT_FALSE(Do(state, resign));
}

TEST(Drain, GivesTheNodeNoNewPrimaryWhileAnotherCanServe) {
  ClusterState state = OneShard(1);
  Do(state, Drain{"b", 2});
  EXPECT_EQ(state.FindNode("b")->state, NodeState::kDraining);
  Do(state, MarkDownOf(state, "a"));
  EXPECT_EQ(state.shards[0].primary, 3u);
  EXPECT_THAT(state.shards[0].isr, ElementsAre(2, 3));
  Do(state, MarkDownOf(state, "c"));
  EXPECT_EQ(state.shards[0].primary, 2u)
      << "a replica on a draining node must become primary if there is no other";
}

TEST(Leave, NeedsToBeNoVoterAndToHoldNoLastReplica) {
  ClusterState state = MakeCluster(4, 1);
  EXPECT_EQ(CodeOf(state, Leave{"a", 1}), kRefused);
  state.shards[0] = {};
  state.shards[0].isr = {4};
  state.shards[0].primary = 4;
  state.roles[0].min_isr = 1;
  EXPECT_EQ(CodeOf(state, Leave{"d", 4}), kRefused);
  Do(state, AddLearner{0, 1, 1});
  Do(state, AlterOf(state, 0, {1, 4}));
  Leave leave{"d", 4};
  EXPECT_TRUE(Do(state, leave));
  EXPECT_THAT(state.shards[0].isr, ElementsAre(1));
  EXPECT_EQ(state.shards[0].primary, 1u);
  EXPECT_EQ(state.shards[0].no_wait, 0u)
      << "the new primary must wait, because the old one may still have a lease";
  EXPECT_FALSE(Do(state, leave));
}

TEST(Leave, IsRefusedWhileTheOtherReplicasAreOnNodesThatDoNotLive) {
  ClusterState state = MakeCluster(5, 1);
  std::erase_if(state.voters, [](const VoterId& voter) { return voter.node == "d"; });
  state.shards[0] = {};
  state.shards[0].isr = {4};
  state.shards[0].elr = {5};
  state.shards[0].primary = 4;
  Do(state, MarkDownOf(state, "e"));
  EXPECT_EQ(CodeOf(state, Leave{"d", 4}), kRefused);
  Do(state, ReadmitOf(state, "e"));
  Do(state, Drain{"e", 5});
  EXPECT_TRUE(Do(state, Leave{"d", 4}))
      << "e has the last replica now, and a draining node waits until another node has a replica";
}

TEST(Leave, ForgetsTheOldestOfManyThatLeft) {
  ClusterState state = MakeCluster(3, 1);
  for (uint64_t i = 0; i < kLeftNodesKept + 5; ++i) {
    std::string name = "x" + std::to_string(1000 - i);
    Do(state, Rejoin(name, 100 + i, 0));
    Do(state, Leave{name, state.version});
  }
  EXPECT_EQ(state.nodes.size(), 3 + kLeftNodesKept);
  EXPECT_EQ(state.FindNode("x1000"), nullptr);
  EXPECT_NE(state.FindNode("x995"), nullptr);
}

TEST(MinIsr, RisesOnlyWithTheReplicasAndFallsOnlyByLeave) {
  ClusterState state = MakeCluster(2, 2);
  EXPECT_EQ(state.roles[0].min_isr, 1u);
  Do(state, Rejoin("c", 30, 0));
  EXPECT_EQ(state.roles[0].min_isr, 2u) << "with three nodes, two replicas must be in sync";
  Do(state, MarkDownOf(state, "a"));
  Do(state, MarkDownOf(state, "b"));
  EXPECT_EQ(state.roles[0].min_isr, 2u);
  Do(state, ReadmitOf(state, "a"));
  Do(state, ReadmitOf(state, "b"));
  Do(state, Leave{"c", 3});
  EXPECT_EQ(state.roles[0].min_isr, 1u);
  for (const ShardEntry& shard : state.shards) EXPECT_THAT(shard.elr, IsEmpty());
}

TEST(MinIsr, WaitsForEveryShard) {
  ClusterState state = MakeCluster(1, 2);
  Do(state, Rejoin("b", 30, 0));
  Do(state, Rejoin("c", 31, 0));
  Boot b = state.FindNode("b")->boot;
  EXPECT_EQ(state.roles[0].min_isr, 1u);
  for (ShardId id : {0u, 1u}) {
    Do(state, AddLearner{id, 1, b});
    Do(state, AlterOf(state, id, {1, b}));
    EXPECT_EQ(state.roles[0].min_isr, id == 0 ? 1u : 2u);
  }
}

TEST(SetConfig, ChecksWhatTheOperatorWants) {
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(CodeOf(state, SetConfig{2, 3}), kInvalid);
  EXPECT_EQ(CodeOf(state, SetConfig{1000, 0}), kInvalid);
  EXPECT_TRUE(Do(state, SetConfig{0, 3}));
  EXPECT_EQ(state.roles[0].min_isr, 3u);
  EXPECT_FALSE(Do(state, SetConfig{0, 3}));
  EXPECT_TRUE(Do(state, SetConfig{0, 1}));
  EXPECT_EQ(state.roles[0].min_isr, 1u);
}

TEST(Recover, StartsALostShardInANewLineage) {
  ClusterState state = OneShard(1);
  EXPECT_EQ(CodeOf(state, Recover{0, 1}), kRefused);
  for (const char* node : {"a", "b", "c"}) Do(state, MarkDownOf(state, node));
  DeclareLost give_up{0, 1, state.shards[0].epoch};
  EXPECT_TRUE(Do(state, give_up));
  EXPECT_FALSE(Do(state, give_up));
  EXPECT_EQ(state.shards[0].state, ShardState::kLost);
  EXPECT_EQ(CodeOf(state, Recover{0, 1}), kRefused) << "no node is UP";
  Do(state, ReadmitOf(state, "b"));
  EXPECT_EQ(state.shards[0].state, ShardState::kLost);
  Epoch epoch = state.shards[0].epoch;
  EXPECT_TRUE(Do(state, Recover{0, 1}));
  EXPECT_FALSE(Do(state, Recover{0, 1}));
  EXPECT_EQ(state.shards[0].lineage, 2u);
  EXPECT_EQ(state.shards[0].epoch, epoch + 1);
  EXPECT_EQ(state.shards[0].primary, 2u);
}

TEST(DeclareLost, IsRefusedWhileAPrimaryServes) {
  EXPECT_EQ(CodeOf(OneShard(1), DeclareLost{0, 1, 1}), kRefused);
}

TEST(Voters, ChangeJointly) {
  ClusterState state = MakeCluster(4);
  std::vector<VoterId> from = state.voters, to = {from[1], from[2], {"d", Id128{1, 4}}};
  SetPendingVoters begin{from, to};
  EXPECT_EQ(CodeOf(state, SetPendingVoters{to, to}), kRefused);
  EXPECT_TRUE(Do(state, begin));
  EXPECT_FALSE(Do(state, begin));
  EXPECT_EQ(CodeOf(state, SetPendingVoters{from, {from[0]}}), kRefused);
  EXPECT_TRUE(Do(state, AdoptPendingVoters{to}));
  EXPECT_FALSE(Do(state, AdoptPendingVoters{to}));
  EXPECT_EQ(state.voters, to);
  EXPECT_THAT(state.pending, IsEmpty());
}

TEST(Voters, NewOnesAreCurrentProcessesOfUpNodes) {
  ClusterState state = MakeCluster(4);
  std::vector<VoterId> to = {state.voters[0], state.voters[1], {"d", Id128{9, 9}}};
  EXPECT_EQ(CodeOf(state, SetPendingVoters{state.voters, to}), kRefused);
  EXPECT_EQ(CodeOf(state, SetPendingVoters{state.voters, {}}), kInvalid);
}

TEST(Apply, RefusesCommandsBeforeTheFirstMap) {
  EXPECT_EQ(CodeOf(ClusterState{}, Recover{}), kRefused);
}

}  // namespace
}  // namespace troupe
