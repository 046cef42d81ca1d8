// Cluster maps and shards with two histories (docs/protocol.md P2.16, P3.34).
#include "troupe/membership/map/history.h"

#include "durable_fixture.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/removal.h"

namespace troupe {
namespace {

class TwoHistories : public ::testing::Test {
 protected:
  TwoHistories() { map_.format_level = kLevelOfForks; }

  ClusterState Restarted(ClusterState map, const std::string& node, size_t times = 1) {
    for (size_t i = 0; i < times; ++i) {
      Join join = Restart(map, node, ++processes_);
      join.time_ms = processes_;
      join.known_level = kLevelOfForks;
      Do(map, join);
    }
    return map;
  }
  static bool Forked(const ClusterState& a, const ClusterState& b) {
    EXPECT_EQ(AreForked(HistoryOf(a), HistoryOf(b)), AreForked(HistoryOf(b), HistoryOf(a)));
    return AreForked(HistoryOf(a), HistoryOf(b));
  }
  const ShardEntry& shard() const { return map_.shards[kOnDisk]; }
  ReplicaId ForkAFollower() {
    const ReplicaId follower = Difference(shard().isr, {shard().primary}).front();
    Do(map_, ReportFork{kOnDisk, shard().epoch, follower});
    return follower;
  }

  ClusterState map_ = DurableCluster(3);
  uint64_t processes_ = 100;
};

TEST_F(TwoHistories, AMapHasNotForkedFromAnyOfItsAncestors) {
  std::vector<ClusterState> maps{map_};
  while (maps.size() < 2 * kJoinRecordsMax) maps.push_back(Restarted(maps.back(), "a"));
  EXPECT_EQ(maps.back().joins.size(), kJoinRecordsMax);
  for (const ClusterState& a : maps) {
    for (const ClusterState& b : maps) ASSERT_FALSE(Forked(a, b)) << a.version << " " << b.version;
  }
}

TEST_F(TwoHistories, MapsWithOtherJoinsHaveForked) {
  const ClusterState newer = Restarted(map_, "a", 5);
  EXPECT_TRUE(Forked(newer, Restarted(map_, "a")));
  EXPECT_TRUE(Forked(newer, Restarted(map_, "a", 20)));
  ClusterState without_joins = map_;
  Do(without_joins, MarkDownOf(map_, "c"));
  EXPECT_TRUE(Forked(without_joins, newer));
}

TEST_F(TwoHistories, TheMapWithAMajorityWinsOrElseTheOneThatWasStartedLast) {
  const MapHistory first = HistoryOf(Restarted(map_, "a", 5));
  const MapHistory last = HistoryOf(Restarted(map_, "c"));
  EXPECT_TRUE(GivesWay({first, false}, {last, false}));
  EXPECT_FALSE(GivesWay({last, false}, {first, false}));
  EXPECT_TRUE(GivesWay({last, false}, {first, true}));
  EXPECT_FALSE(GivesWay({HistoryOf(map_), false}, {last, true}));
}

TEST_F(TwoHistories, NothingOfThisIsWrittenAtLevelOne) {
  map_.format_level = 1;
  EXPECT_TRUE(Restarted(map_, "a").joins.empty());
  const ReplicaId follower = Difference(shard().isr, {shard().primary}).front();
  EXPECT_EQ(CodeOf(map_, ReportFork{kOnDisk, shard().epoch, follower}), kRefused);
  EXPECT_EQ(CodeOf(map_, SkipVersions{1000}), kRefused);
}

TEST_F(TwoHistories, VersionsAreSkippedOnceAndNotTooFar) {
  EXPECT_TRUE(Do(map_, SkipVersions{1000}));
  EXPECT_FALSE(Do(map_, SkipVersions{1000}));
  EXPECT_EQ(map_.version, 1001u);
  EXPECT_EQ(CodeOf(map_, SkipVersions{uint64_t{1} << 32}), kRefused);
}

TEST_F(TwoHistories, AForkedReplicaIsNeverElectedNorInSyncAndOutlastsARestart) {
  const ReplicaId first = ForkAFollower();
  const ReplicaId second = ForkAFollower();
  EXPECT_EQ(shard().isr, ReplicaSet{shard().primary});
  EXPECT_TRUE(shard().elr.empty());
  Do(map_, AddLearner{kOnDisk, shard().epoch, first});
  EXPECT_EQ(CodeOf(map_, AlterOf(map_, kOnDisk, Union(shard().isr, {first}))), kRefused);
  const std::string name = map_.FindBoot(second)->name;
  map_ = Restarted(map_, name);
  EXPECT_TRUE(HasForkedReplica(map_, BootOf(map_, name)));
}

TEST_F(TwoHistories, TheChosenReplicaIsTheOnlyOneThatCanBeElected) {
  const ReplicaId forked = ForkAFollower();
  EXPECT_EQ(CodeOf(map_, SettleFork{kOnDisk, 0, shard().primary}), kRefused);
  EXPECT_TRUE(Do(map_, SettleFork{kOnDisk, 0, forked}));
  EXPECT_FALSE(Do(map_, SettleFork{kOnDisk, 0, forked}));
  EXPECT_EQ(shard().settled, shard().epoch);
  EXPECT_EQ(shard().primary, forked);
  Do(map_, MarkDownOf(map_, map_.FindBoot(forked)->name));
  EXPECT_EQ(shard().state, ShardState::kNoPrimary);
}

}  // namespace
}  // namespace troupe
