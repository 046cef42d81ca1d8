// Tests of ClientMaps: clients soon get a cluster map with new routes, but get maps with other
// changes only now and then.
#include "troupe/actors/worker/client_maps.h"

#include <gtest/gtest.h>

#include "start_time.h"

namespace troupe {
namespace {

ClusterState MapOf(uint64_t version) {
  ClusterState map;
  map.version = version;
  map.shards.resize(2);
  map.shards[0].primary = map.shards[1].primary = 1;
  return map;
}

TEST(ClientMaps, SendTheFirstMapAndEveryNewRouteSoon) {
  ClientMaps maps;
  EXPECT_FALSE(maps.TakeDue(kStart));
  auto first = MapOf(1);
  maps.OnMap(nullptr, first);
  EXPECT_TRUE(maps.TakeDue(kStart));
  EXPECT_FALSE(maps.TakeDue(kStart + absl::Seconds(9))) << "the clients have this map already";
  auto moved = MapOf(2);
  moved.shards[1].primary = 2;
  maps.OnMap(&first, moved);
  EXPECT_TRUE(maps.TakeDue(kStart + absl::Seconds(9)));
}

TEST(ClientMaps, SendHundredsOfVersionsThatChangeNoRouteAsAFew) {
  ClientMaps maps;
  auto before = MapOf(1);
  maps.OnMap(nullptr, before);
  int sent = 0;
  for (int ms = 0; ms < 12'000; ++ms) {
    auto next = before;
    ++next.version;
    next.shards[0].isr = {1, static_cast<ReplicaId>(2 + ms)};
    maps.OnMap(&before, next);
    before = next;
    sent += maps.TakeDue(kStart + absl::Milliseconds(ms)) ? 1 : 0;
  }
  EXPECT_LE(sent, 5);
  EXPECT_GE(sent, 3) << "clients also need maps in which only the replicas have changed";
}

TEST(ClientMaps, SendAHandoverWhenTheChangesPauseButAFailoverSoon) {
  for (const bool handed_over : {false, true}) {
    ClientMaps maps;
    auto first = MapOf(1), moved = MapOf(2);
    maps.OnMap(nullptr, first);
    ASSERT_TRUE(maps.TakeDue(kStart));
    moved.shards[1].primary = 2;
    moved.shards[1].no_wait = handed_over ? 1 : 0;
    maps.OnMap(&first, moved);
    EXPECT_TRUE(maps.IsNewsFor(1));
    EXPECT_EQ(maps.TakeDue(kStart + absl::Seconds(1)), !handed_over);
    EXPECT_EQ(maps.TakeDue(kStart + absl::Seconds(1) + ClientMaps::kPause), handed_over);
  }
}

TEST(ClientMaps, AnswerClientsThatAskForRoutesTheyDoNotKnow) {
  ClientMaps maps;
  auto first = MapOf(5), same = MapOf(6), moved = MapOf(7);
  maps.OnMap(nullptr, first);
  maps.OnMap(&first, same);
  EXPECT_TRUE(maps.IsNewsFor(0));
  EXPECT_FALSE(maps.IsNewsFor(5));
  moved.shards[0].primary = 2;
  maps.OnMap(&same, moved);
  EXPECT_TRUE(maps.IsNewsFor(6));
}

}  // namespace
}  // namespace troupe
