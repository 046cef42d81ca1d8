// Tests of MapStore: an older map never replaces a newer one, and applying a difference gives the
// same map as receiving the whole map.
#include "troupe/membership/register/map_store.h"

#include "gtest/gtest.h"
#include "troupe/membership/map/apply.h"

namespace troupe {
namespace {

ClusterState Founding() {
  return Found(Id128{1, 2}, ClusterConfig{},
               {{"a", Id128{1, 1}, {"10.0.0.1:1"}, "", {}, {}, {{77, "Thing"}}},
                {"b", Id128{1, 2}, {"10.0.0.2:1"}, "", {}, {}, {{77, "Thing"}}},
                {"c", Id128{1, 3}, {"10.0.0.3:1"}, "", {}, {}, {{77, "Thing"}}}});
}
ClusterState WithDown(const ClusterState& state, const std::string& name) {
  const NodeEntry* node = state.FindNode(name);
  return Apply(state, MarkDown{name, node->boot, node->readmissions})->state;
}

TEST(MapStore, TakesOnlyNewerMaps) {
  MapStore store;
  const auto first = Founding();
  const auto second = WithDown(first, "c");
  EXPECT_TRUE(*store.Adopt(ValueOf(second)));
  EXPECT_FALSE(*store.Adopt(ValueOf(first)));
  EXPECT_FALSE(*store.Adopt(ValueOf(second)));
  EXPECT_EQ(store.version(), second.version);
}

TEST(MapStore, RefusesAnotherClustersMap) {
  MapStore store;
  ASSERT_TRUE(store.Adopt(ValueOf(Founding())).ok());
  auto foreign = WithDown(Founding(), "c");
  foreign.cluster = Id128{3, 4};
  EXPECT_EQ(store.Adopt(ValueOf(foreign)).status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST(MapStore, RefusesAMapThatUsesUpTheVersions) {
  MapStore store;
  const auto first = Founding();
  ASSERT_TRUE(store.Adopt(ValueOf(first)).ok());
  auto forged = first;
  forged.version = ~uint64_t{0};
  EXPECT_EQ(store.Adopt(ValueOf(forged)).status().code(), absl::StatusCode::kInvalidArgument);
  forged.version = first.version + 1;
  forged.generation = ~uint64_t{0};
  EXPECT_EQ(store.Adopt(ValueOf(forged)).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(*store.Adopt(ValueOf(WithDown(first, "c")))) << "true maps must still be taken over";
}

TEST(MapStore, DifferencesLeadToTheSameMap) {
  MapStore teller, hearer;
  const auto first = Founding();
  ASSERT_TRUE(teller.Adopt(ValueOf(first)).ok());
  auto news = teller.NewsFor(0);
  EXPECT_EQ(news.base, 0);
  ASSERT_TRUE(*hearer.Adopt(news.base, news.bytes));
  ASSERT_TRUE(teller.Adopt(ValueOf(WithDown(first, "c"))).ok());
  news = teller.NewsFor(hearer.version());
  EXPECT_EQ(news.base, first.version);
  ASSERT_TRUE(*hearer.Adopt(news.base, news.bytes));
  EXPECT_EQ(*hearer.map(), *teller.map());
  EXPECT_TRUE(teller.NewsFor(hearer.version()).bytes.empty());
}

TEST(MapStore, ADifferenceFromAnotherMapIsRefused) {
  MapStore teller, hearer;
  const auto first = Founding();
  ASSERT_TRUE(teller.Adopt(ValueOf(first)).ok());
  ASSERT_TRUE(teller.Adopt(ValueOf(WithDown(first, "c"))).ok());
  const auto news = teller.NewsFor(first.version);
  ASSERT_NE(news.base, 0);
  EXPECT_EQ(hearer.Adopt(news.base, news.bytes).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

TEST(MapStore, WhoIsFarBehindGetsItWhole) {
  MapStore store;
  auto state = Founding();
  const uint64_t old = state.version;
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(store.Adopt(ValueOf(state)).ok());
    const NodeEntry* node = state.FindNode("c");
    state = node->state == NodeState::kUp
                ? WithDown(state, "c")
                : Apply(state, Readmit{"c", node->boot, node->readmissions})->state;
  }
  EXPECT_EQ(store.NewsFor(old).base, 0);
}

TEST(MapStore, GivesANewShardSetAsADifference) {
  MapStore teller, hearer;
  const auto first = Founding();
  Join ledger{"d",  Id128{1, 4},    0,
              true, {"10.0.0.4:1"}, "",
              {},   Id128{5, 4},    {{90, "Ledger", kDefaultRole, true}}};
  for (MapStore* store : {&teller, &hearer}) ASSERT_TRUE(store->Adopt(ValueOf(first)).ok());
  ASSERT_TRUE(teller.Adopt(ValueOf(Apply(first, ledger)->state)).ok());
  const auto news = teller.NewsFor(hearer.version());
  EXPECT_EQ(news.base, hearer.version());
  ASSERT_TRUE(*hearer.Adopt(news.base, news.bytes));
  EXPECT_EQ(*hearer.map(), *teller.map());
}

}  // namespace
}  // namespace troupe
