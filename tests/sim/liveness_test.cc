// Tests of the liveness checker: it reports a cluster that answers too late, and only such a
// cluster.
#include "troupe/storm/liveness.h"

#include <gtest/gtest.h>

#include "seeds.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/storm/run.h"

namespace troupe::sim {
namespace {

RunOptions ThreeThatLosePower(uint64_t seed) {
  RunOptions options;
  options.seed = seed;
  options.nodes = 3;
  options.duration = absl::Seconds(10);
  options.nemeses = {FindNemesis("power")};
  options.choice = RunOptions::Choice::kThese;
  options.budget = BudgetChoice::kWithin;
  return options;
}

class LivenessTest : public ::testing::TestWithParam<uint64_t> {};

TEST_P(LivenessTest, IsThereWhenNodesLosePower) {
  const RunResult result = RunSeed(ThreeThatLosePower(GetParam()));
  EXPECT_EQ(result.checker, "") << result.problems.front();
}

// In this test, gossip needs six seconds to find a dead node, and links to the dead node end just
// as late. So calls wait longer for an answer than the liveness checker allows.
TEST_P(LivenessTest, IsFoundMissingWhereDeathsAreFoundLate) {
  RunOptions options = ThreeThatLosePower(GetParam());
  options.adjust = [](ClusterOptions& cluster) {
    cluster.node.membership.swim = LanFastProfile().Scaled(8);
    cluster.node.membership.times = FailureTimes::For(cluster.node.membership.swim);
    cluster.nodes = {"a", "b", "c"};
  };
  EXPECT_EQ(RunSeed(options).checker, "liveness");
}

INSTANTIATE_TEST_SUITE_P(Seeds, LivenessTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe::sim
