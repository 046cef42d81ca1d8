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
using Grounds = Exclude::Grounds;

// Returns a cluster with one shard on nodes a, b and c (copies 1, 2 and 3). Copy `primary` is the
// primary.
ClusterState OneShard(CopyId primary, size_t nodes = 3) {
  ClusterState state = MakeCluster(nodes, 1);
  state.shards[0].isr = {1, 2, 3};
  state.shards[0].primary = primary;
  return state;
}

// Expects that `command` is refused, and that the reason is the rule which `mutation` switches off.
void ExpectRefusedBy(Mutation MembershipMutations::*mutation, const ClusterState& state,
                     const Command& command) {
  for (const bool broken : MutationOffAndOn()) {
    MembershipMutations mutations;
    mutations.*mutation = broken;
    EXPECT_EQ(Apply(state, command, mutations).status().code(),
              broken ? absl::StatusCode::kOk : kRefused);
  }
}

TEST(Found, SpreadsShardsEvenlyOverThreeNodes) {
  ClusterState state = MakeCluster(3, 256);
  EXPECT_TRUE(Validate(state).ok()) << Validate(state);
  EXPECT_EQ(state.version, 3u);
  EXPECT_EQ(state.roles[0].min_isr, 2u);
  EXPECT_EQ(state.voters.size(), 3u);
  std::map<CopyId, int> primaries;
  for (const ShardEntry& shard : state.shards) {
    EXPECT_THAT(shard.isr, ElementsAre(1, 2, 3));
    ++primaries[shard.primary];
  }
  for (auto [copy, count] : primaries) EXPECT_LE(count, 86) << copy;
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

TEST(Found, SpreadsCopiesOverZones) {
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

TEST(Register, GivesTheNextVersionAsBootAndTheSameAnswerAgain) {
  ClusterState state = MakeCluster(3);
  Register command = Rejoin("d", 40, 0);
  EXPECT_TRUE(Do(state, command));
  EXPECT_EQ(state.version, 4u);
  EXPECT_EQ(state.FindNode("d")->boot, 4u);
  ClusterState again = state;
  EXPECT_FALSE(Do(again, command));
  EXPECT_EQ(again, state);
}

TEST(Register, IsRefusedWhenItReplacesAnotherBootThanTheCurrent) {
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(CodeOf(state, Rejoin("a", 40, 0)), kRefused);
  ExpectRefusedBy(&MembershipMutations::replaces_any_boot, state, Rejoin("a", 40, 2));
  EXPECT_EQ(CodeOf(state, Rejoin("new", 40, 9)), kRefused);
}

TEST(Register, DoesNotReplaceALiveNodeWithoutItsDataLock) {
  ClusterState state = MakeCluster(3);
  Register command = Rejoin("a", 40, 1);
  command.holds_data_lock = false;
  EXPECT_EQ(CodeOf(state, command), absl::StatusCode::kPermissionDenied);
  Do(state, ExcludeOf(state, "a"));
  EXPECT_TRUE(Do(state, command));
}

TEST(Register, RefusesStorageThatALiveNodeOfAnotherNameUses) {
  ClusterState state = MakeCluster(3);
  Register d = Rejoin("d", 40, 0), e = Rejoin("e", 41, 0);
  d.storage = e.storage = Id128{5, 5};
  Do(state, d);
  EXPECT_EQ(CodeOf(state, e), kRefused);
}

TEST(Register, EvictsCopiesThatNoLongerExistAndNamesTheDeadBoot) {
  ClusterState state = OneShard(1);
  Do(state, Rejoin("a", 40, 1));
  const ShardEntry& shard = state.shards[0];
  EXPECT_THAT(shard.isr, ElementsAre(2, 3));
  EXPECT_THAT(shard.elr, IsEmpty());
  EXPECT_NE(shard.primary, 1u);
  EXPECT_EQ(shard.epoch, 2u);
  EXPECT_EQ(shard.no_wait, 1u);
}

TEST(Register, OfALastCopyMakesTheShardLost) {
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

TEST(Exclude, ElectsFromTheIsrAndOnlyTouchesThatNodesShards) {
  ClusterState state = MakeCluster(5, 64);
  ClusterState before = state;
  Do(state, ExcludeOf(state, "a"));
  std::map<CopyId, int> heirs;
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

TEST(Exclude, OfAStaleBootOrGenerationIsRefused) {
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(CodeOf(state, Exclude{"a", 2, 0}), kRefused);
  EXPECT_EQ(CodeOf(state, Exclude{"x", 2, 0}), absl::StatusCode::kNotFound);
  Exclude delayed = ExcludeOf(state, "a");
  Do(state, delayed);
  EXPECT_FALSE(Do(state, delayed));
  Do(state, ReadmitOf(state, "a"));
  EXPECT_EQ(state.FindNode("a")->generation, 1u);
  ExpectRefusedBy(&MembershipMutations::exclude_any_generation, state, delayed);
}

TEST(Exclude, ByProofNamesTheBootForThatEpochAlone) {
  ClusterState state = OneShard(1);
  Do(state, ExcludeOf(state, "a", Grounds::kProofOfDeath));
  EXPECT_EQ(state.shards[0].no_wait, 1u);
  CopyId heir = state.shards[0].primary;
  Do(state, ExcludeOf(state, state.FindBoot(heir)->name));
  EXPECT_EQ(state.shards[0].epoch, 3u);
  EXPECT_EQ(state.shards[0].no_wait, 0u);
}

TEST(Exclude, OfABlockedNodeFreesItsOtherShardsOnceIfOneNeedsIt) {
  ClusterState state = MakeCluster(3);
  const Boot boot = state.shards[0].primary;
  ASSERT_TRUE(Do(state, AlterOf(state, 0, {boot})));
  state.shards[0].elr.clear();
  const std::string node = state.FindBoot(boot)->name;
  const auto blocked = [&](Exclude::Grounds grounds) {
    Exclude exclude = ExcludeOf(state, node);
    exclude.grounds = grounds;
    exclude.bug = Bug{.node = node, .boot = boot, .number = 1, .cause = "", .key = "", .place = ""};
    return exclude;
  };
  EXPECT_EQ(CodeOf(state, blocked(Exclude::Grounds::kStuck)), kRefused);
  ASSERT_TRUE(Do(state, blocked(Exclude::Grounds::kEvidence)));
  EXPECT_EQ(std::ranges::count(state.shards, boot, &ShardEntry::primary), 0);
  ASSERT_TRUE(Do(state, ReadmitOf(state, node)));
  EXPECT_EQ(std::ranges::count(state.shards, boot, &ShardEntry::primary), 1);
  EXPECT_EQ(CodeOf(state, blocked(Exclude::Grounds::kEvidence)), kRefused);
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
  Do(state, Exclude{.node = "a", .boot = boot, .bug = bug});
  return state.bugs.back();
}

TEST(Exclude, ConvictsARunOnTrialOnlyIfARecentCrashHasNamedIt) {
  using enum CrashBlame;
  ClusterState state = MakeCluster(3);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 1).blame, kWasOnTrial);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 2).blame, kWasOnTrial) << "another call";
  EXPECT_EQ(Crashed(state, kWasRunning, 1).blame, kWasRunning) << "it did not run apart";
  EXPECT_EQ(Crashed(state, kWasOnTrial, 1).blame, kConvicted);
  EXPECT_EQ(Crashed(state, kWasOnTrial, 2, 3600).blame, kWasOnTrial) << "an hour later";
}

TEST(Exclude, KeepsProvenBugsThroughACrashLoop) {
  ClusterState state = MakeCluster(3);
  Crashed(state, CrashBlame::kCertain, 1);
  for (size_t i = 0; i < 2 * kBugsMax; ++i) Crashed(state, CrashBlame::kNobody, 0);
  EXPECT_EQ(state.bugs.front().blame, CrashBlame::kCertain);
  EXPECT_EQ(state.bugs.size(), 1 + kUnprovenCrashesMax);
  const auto has_suspects = [](const Bug& bug) { return !bug.suspects.empty(); };
  EXPECT_EQ(std::ranges::count_if(state.bugs, has_suspects), ptrdiff_t{kCrashesWithSuspectsMax});
  EXPECT_TRUE(has_suspects(state.bugs.back()));
}

TEST(Exclude, NeverRemovesTheLastCopies) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1, 2}));
  Do(state, ExcludeOf(state, "b"));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2));
  Do(state, ExcludeOf(state, "a"));
  const ShardEntry& shard = state.shards[0];
  EXPECT_EQ(shard.state, ShardState::kNoPrimary);
  EXPECT_EQ(shard.primary, 0u);
  EXPECT_THAT(shard.isr, ElementsAre(1));
  EXPECT_THAT(shard.elr, ElementsAre(2));
  // Node c is UP, but it cannot become the primary: its copy left the in-sync copies (ISR) before
  // the nodes died.
  EXPECT_EQ(state.FindNode("c")->state, NodeState::kUp);
}

TEST(Exclude, ElectsFromElrWhenNoIsrCopyIsUp) {
  ClusterState state = OneShard(1);
  Do(state, AlterOf(state, 0, {1}));
  EXPECT_THAT(state.shards[0].elr, ElementsAre(2, 3));
  Do(state, ExcludeOf(state, "a"));
  const ShardEntry& shard = state.shards[0];
  EXPECT_EQ(shard.state, ShardState::kActive);
  EXPECT_THAT(shard.isr, ElementsAre(shard.primary));
  EXPECT_THAT(shard.elr, ElementsAre(1, shard.primary == 2 ? 3 : 2));
}

TEST(Exclude, RemovesLearners) {
  ClusterState state = OneShard(1, 4);
  Do(state, AddLearner{0, 1, 4});
  EXPECT_THAT(state.shards[0].learners, ElementsAre(4));
  Do(state, ExcludeOf(state, "d"));
  EXPECT_THAT(state.shards[0].learners, IsEmpty());
}

TEST(AlterIsr, ThatWasToAddALearnerFailsForEverWhenTheLearnerHasGone) {
  ClusterState state = OneShard(1, 4);
  Do(state, AddLearner{0, 1, 4});
  AlterIsr delayed = AlterOf(state, 0, {1, 2, 3, 4});
  Do(state, ExcludeOf(state, "d"));
  Do(state, ReadmitOf(state, "d"));
  Do(state, AddLearner{0, 1, 4});
  EXPECT_EQ(CodeOf(state, delayed), kRefused) << "the copy may have been dropped in the meantime";
  EXPECT_TRUE(Do(state, AlterOf(state, 0, {1, 2, 3, 4})));
}

TEST(Readmit, ElectsWaitingCopiesAtOnce) {
  ClusterState state = OneShard(1);
  for (const char* node : {"a", "b", "c"}) Do(state, ExcludeOf(state, node));
  ASSERT_EQ(state.shards[0].state, ShardState::kNoPrimary);
  CopyId last = state.shards[0].isr.front();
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

TEST(Readmit, OfANodeThatWasExcludedAgainIsRefused) {
  ClusterState state = MakeCluster(3);
  Do(state, ExcludeOf(state, "a"));
  Readmit delayed = ReadmitOf(state, "a");
  Do(state, delayed);
  Do(state, ExcludeOf(state, "a"));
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
  ExpectRefusedBy(&MembershipMutations::isr_takes_anyone, state, AlterOf(state, 0, {1, 2, 3, 4}));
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
      << "the removed copies must become learners, because answers wait for them";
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
  EXPECT_FALSE(Do(state, AddLearner{0, 1, 2}));  // This copy is in sync already.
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
  ExpectRefusedBy(&MembershipMutations::move_without_compare, state, MovePrimary{0, 1, 7, 1, 2});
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
  Do(state, ExcludeOf(state, "a"));
  EXPECT_EQ(state.shards[0].primary, 3u);
  EXPECT_THAT(state.shards[0].isr, ElementsAre(2, 3));
  Do(state, ExcludeOf(state, "c"));
  EXPECT_EQ(state.shards[0].primary, 2u)
      << "a copy on a draining node must become primary if there is no other";
}

TEST(Leave, NeedsToBeNoVoterAndToHoldNoLastCopy) {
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

TEST(Leave, IsRefusedWhileTheOtherCopiesAreOnNodesThatDoNotLive) {
  ClusterState state = MakeCluster(5, 1);
  std::erase_if(state.voters, [](const VoterId& voter) { return voter.node == "d"; });
  state.shards[0] = {};
  state.shards[0].isr = {4};
  state.shards[0].elr = {5};
  state.shards[0].primary = 4;
  Do(state, ExcludeOf(state, "e"));
  EXPECT_EQ(CodeOf(state, Leave{"d", 4}), kRefused);
  Do(state, ReadmitOf(state, "e"));
  Do(state, Drain{"e", 5});
  EXPECT_TRUE(Do(state, Leave{"d", 4}))
      << "e has the last copy now, and a draining node waits until another node has a copy";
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

TEST(MinIsr, RisesOnlyWithTheCopiesAndFallsOnlyByLeave) {
  ClusterState state = MakeCluster(2, 2);
  EXPECT_EQ(state.roles[0].min_isr, 1u);
  Do(state, Rejoin("c", 30, 0));
  EXPECT_EQ(state.roles[0].min_isr, 2u) << "with three nodes, two copies must be in sync";
  Do(state, ExcludeOf(state, "a"));
  Do(state, ExcludeOf(state, "b"));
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
  for (const char* node : {"a", "b", "c"}) Do(state, ExcludeOf(state, node));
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
