// MarkerTable: a marker is on only while no node runs a build from before it.
#include "troupe/workflows/run/marker_table.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace troupe::workflows {
namespace {

constexpr uint64_t kBefore = 1, kWith = 2, kLater = 3;

MarkerTable AfterARollout() {
  MarkerTable table;
  table.Settle(kBefore, {});
  table.Settle(kWith, {"change"});
  return MarkerTable(table.Encode());
}

TEST(MarkerTable, ANewMarkerIsOffUntilAllNodesHaveOneBuild) {
  MarkerTable table;
  table.Settle(kBefore, {});
  EXPECT_FALSE(table.IsOn("change", {kBefore, kWith}));
  EXPECT_TRUE(table.IsOn("change", {kWith}));
}

TEST(MarkerTable, AMarkerStaysOnThroughLaterRolloutsButNotThroughARollback) {
  MarkerTable table = AfterARollout();
  EXPECT_TRUE(table.IsOn("change", {kWith, kLater}));
  EXPECT_FALSE(table.IsOn("another", {kWith, kLater}));
  EXPECT_FALSE(table.IsOn("change", {kWith, kBefore}));
  for (uint64_t build = kLater; build < 100; ++build) table.Settle(build, {});
  EXPECT_EQ(table.builds().size(), MarkerTable::kBuildsMax);
  EXPECT_TRUE(table.IsOn("change", {99, 100}));
}

TEST(MarkerTable, AfterARollbackTheMarkerIsNewAgain) {
  MarkerTable table = AfterARollout();
  table.Settle(kBefore, {});
  table.Settle(kLater, {});  // A fix of the earlier code.
  EXPECT_FALSE(table.IsOn("change", {kLater, kWith}));
}

TEST(MarkerTable, TheSwitchOfAnOperatorWinsAndOutlastsARollback) {
  MarkerTable table = AfterARollout();
  ASSERT_TRUE(table.Set("change", MarkerTable::Switch::kOff));
  ASSERT_TRUE(table.Set("another", MarkerTable::Switch::kOn));
  table.Settle(kBefore, {});
  table.Settle(kWith, {"change"});
  EXPECT_FALSE(table.IsOn("change", {kWith}));
  EXPECT_TRUE(table.IsOn("another", {kWith, kLater}));
  ASSERT_TRUE(table.Set("change", MarkerTable::Switch::kAuto));
  EXPECT_TRUE(table.IsOn("change", {kWith}));
}

TEST(MarkerTable, IsBounded) {
  MarkerTable table;
  for (size_t i = 0; i < MarkerTable::kMarkersMax; ++i)
    ASSERT_TRUE(table.Set(absl::StrCat(i), MarkerTable::Switch::kOff));
  EXPECT_FALSE(table.Set("one more", MarkerTable::Switch::kOff));
}

TEST(MarkerTable, CountsTheBuildsOfNodesThatHostTheTypeOrMayReturn) {
  ClusterState map;
  const auto add = [&map](uint64_t build, NodeState state, uint64_t type) {
    NodeEntry& node = map.nodes.emplace_back();
    node.build = build;
    node.state = state;
    node.types = {type};
  };
  add(1, NodeState::kUp, 7);
  add(2, NodeState::kDown, 7);
  add(3, NodeState::kLeft, 7);
  add(4, NodeState::kUp, 8);
  EXPECT_EQ(BuildsOfType(map, 7), (std::set<uint64_t>{1, 2}));
}

}  // namespace
}  // namespace troupe::workflows
