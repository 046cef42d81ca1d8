// Tests of WatchTable. An actor watches other actors and nodes to be told when they
// end. This class stores the watches.
#include "troupe/watches/protocol/watch_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/watches/watches.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Why = Notice::Why;

const ActorId kX{7, "x"};
const ActorId kY{7, "y"};

Watched Of(ActorId target, uint64_t id, uint64_t since = 0, ShardId shard = 0) {
  Watched out;
  out.target = std::move(target);
  out.id = {0, id};
  out.since = since;
  out.shard = shard;
  return out;
}

// Returns a cluster map with the nodes a (boot number 1) and b (boot number 2), and two shards that
// have never lost their state (lineage 1).
ClusterState ClusterMap() {
  ClusterState map;
  map.version = 1;
  map.nodes.resize(2);
  map.nodes[0].name = "a";
  map.nodes[0].boot = 1;
  map.nodes[1].name = "b";
  map.nodes[1].boot = 2;
  map.shards.resize(2);
  map.roles = {{kDefaultRole, 2, 1}};
  return map;
}

TEST(WatchTable, EndsAWatchOnceByItsId) {
  WatchTable table;
  ASSERT_TRUE(table.Watch(Of(kX, 1)).ok());
  EXPECT_FALSE(table.End({0, 2}, Why::kErased, "another watch"));
  EXPECT_FALSE(table.HasDue());
  EXPECT_TRUE(table.End({0, 1}, Why::kSuspended, "why"));
  EXPECT_FALSE(table.End({0, 1}, Why::kErased, "again"));
  ASSERT_NE(table.FindDue(), nullptr);
  EXPECT_EQ(*table.FindDue()->ended, Why::kSuspended);
  EXPECT_EQ(table.FindDue()->text, "why");
  table.Remove({0, 1});
  EXPECT_TRUE(table.empty());
  EXPECT_EQ(table.snapshot(), nullptr);
}

TEST(WatchTable, OfANewWatchTheRemovalOfTheOldOneTakesNothing) {
  WatchTable table;
  ASSERT_TRUE(table.Watch(Of(kX, 1)).ok());
  EXPECT_TRUE(table.End({0, 1}, Why::kErased, ""));
  // The first watch of x has ended, and the actor watches x again while it handles that notice.
  // Removing the first watch afterwards must leave the second one in place.
  ASSERT_TRUE(table.Watch(Of(kX, 2)).ok());
  table.Remove({0, 1});
  ASSERT_NE(table.Find(kX), nullptr);
  EXPECT_FALSE(table.HasDue());
}

TEST(WatchTable, SnapshotsStayAsTheyAre) {
  WatchTable table;
  ASSERT_TRUE(table.Watch(Of(kX, 1)).ok());
  const auto before = table.snapshot();
  ASSERT_TRUE(table.AddWatcher({kY, {0, 5}}).ok());
  EXPECT_TRUE(table.Unwatch(kX));
  EXPECT_FALSE(table.Unwatch(kX));
  EXPECT_EQ(before->watched.size(), 1u);
  EXPECT_TRUE(before->watchers.empty());
}

TEST(WatchTable, KeepsTheNewestWatchOfAWatcher) {
  WatchTable table;
  ASSERT_TRUE(table.AddWatcher({kY, {0, 1}}).ok());
  ASSERT_TRUE(table.AddWatcher({kY, {0, 2}}).ok());
  table.RemoveWatcher({kY, {0, 1}});  // Removes only the first watch, so the second one stays.
  EXPECT_THAT(table.TakeWatchers(), ElementsAre(Watcher{kY, {0, 2}}));
  EXPECT_TRUE(table.empty());
}

TEST(WatchTable, OfANodeEndsWhenThatRunOfItIsGone) {
  WatchTable table;
  ASSERT_TRUE(table.Watch(Of({0, "a"}, 1, 1)).ok());
  auto map = ClusterMap();
  EXPECT_FALSE(table.EndByMap(map));
  map.nodes[0].state = NodeState::kDraining;  // The node is still in the cluster.
  EXPECT_FALSE(table.EndByMap(map));
  for (int way = 0; way < 4; ++way) {
    auto gone = ClusterMap();
    if (way == 0) gone.nodes[0].state = NodeState::kDown;
    if (way == 1) gone.nodes[0].state = NodeState::kLeft;
    if (way == 2) gone.nodes[0].boot = 9;
    if (way == 3) gone.nodes.erase(gone.nodes.begin());
    WatchTable copy(table.snapshot());
    EXPECT_TRUE(copy.EndByMap(gone)) << way;
    EXPECT_FALSE(copy.EndByMap(gone)) << way;
    EXPECT_EQ(*copy.FindDue()->ended, Why::kNodeGone) << way;
  }
}

TEST(WatchTable, OfAnActorEndsWithItsShardOnlyOnceItKnowsThatItIsWatched) {
  WatchTable table;
  ASSERT_TRUE(table.Watch(Of(kX, 1)).ok());
  auto map = ClusterMap();
  map.shards[1].lineage = 3;
  EXPECT_FALSE(table.EndByMap(map));
  Watched watch = Of(kX, 1);
  watch.shard = 1;
  watch.since = 3;
  ASSERT_TRUE(table.Watch(watch).ok());
  EXPECT_FALSE(table.EndByMap(map));
  map.shards[1].lineage = 2;  // An older map, from before the shard last lost its state.
  EXPECT_FALSE(table.EndByMap(map));
  map.shards[1].lineage = 3;
  map.shards[1].state = ShardState::kNoPrimary;  // The shard still has its state.
  EXPECT_FALSE(table.EndByMap(map));
  auto lost = map;
  lost.shards[1].state = ShardState::kLost;
  WatchTable copy(table.snapshot());
  EXPECT_TRUE(copy.EndByMap(lost));
  EXPECT_EQ(*copy.FindDue()->ended, Why::kStateLost);
  map.shards[1].lineage = 4;
  EXPECT_TRUE(table.EndByMap(map));
}

TEST(WatchTable, IsBounded) {
  WatchTable table;
  for (size_t i = 0; i < kWatchersMax; ++i) {
    ASSERT_TRUE(table.AddWatcher({{7, std::to_string(i)}, {0, i}}).ok());
  }
  EXPECT_FALSE(table.AddWatcher({kX, {0, 1}}).ok());
  for (size_t i = 0; i < kWatchedMax; ++i) {
    ASSERT_TRUE(table.Watch(Of({7, std::to_string(i)}, i)).ok()) << i;
  }
  EXPECT_FALSE(table.Watch(Of(kX, 1)).ok());
  EXPECT_LE(table.snapshot()->bytes(), kWatchesBytesMax);
  // Even in a full table, End() must succeed for every watch. It may shorten the 1000-byte text
  // that explains why the watched actor ended.
  for (size_t i = 0; i < kWatchedMax; ++i) {
    EXPECT_TRUE(table.End({0, i}, Why::kErased, std::string(1000, 't')));
  }
  EXPECT_LE(table.snapshot()->bytes(), kWatchesBytesMax);
}

TEST(NoticeText, IsCutBetweenLetters) {
  EXPECT_EQ(NoticeText("short"), "short");
  std::string text;
  while (text.size() <= kNoticeTextMax) text += "ä";
  const auto cut = NoticeText(text);
  EXPECT_LE(cut.size(), kNoticeTextMax);
  EXPECT_EQ(cut.substr(cut.size() - 3), "…");
  EXPECT_EQ((cut.size() - 3) % 2, 0u);
}

TEST(WatchTable, ComesBackFromItsRow) {
  WatchTable table;
  Watched watch;
  watch.target = {0, "n3"};
  watch.id = {1, 2};
  watch.since = 7;
  ASSERT_TRUE(table.Watch(watch).ok());
  watch.target = {6, "x"};
  watch.id = {3, 4};
  watch.shard = 5;
  ASSERT_TRUE(table.Watch(watch).ok());
  ASSERT_TRUE(table.End({3, 4}, Notice::Why::kStateLost, "gone"));
  ASSERT_TRUE(table.AddWatcher({{6, "y"}, {8, 9}}).ok());
  EXPECT_EQ(*WatchTable::Decode(table.Encode()).snapshot(), *table.snapshot());
}

TEST(WatchTable, RefusesARowOutOfBounds) {
  auto refused = [](WatchLists lists) {
    const std::string row =
        WatchTable(std::make_shared<const WatchLists>(std::move(lists))).Encode();
    return !row.empty() && kj::runCatchingExceptions([&] { WatchTable::Decode(row); }) != nullptr;
  };
  WatchLists lists;
  EXPECT_FALSE(refused(lists));
  lists.watchers = {{{6, "b"}, {}}, {{6, "a"}, {}}};
  EXPECT_TRUE(refused(lists)) << "the watchers are not sorted";
  lists.watchers.assign(kWatchersMax + 1, {{6, "b"}, {}});
  EXPECT_TRUE(refused(lists));
  lists.watchers.clear();
  lists.watched.resize(1);
  lists.watched[0].text = std::string(kNoticeTextMax + 1, 't');
  EXPECT_TRUE(refused(lists));
  lists.watched[0].text = "";
  lists.watched[0].ended = static_cast<Notice::Why>(77);
  EXPECT_TRUE(refused(lists));
}

}  // namespace
}  // namespace troupe
