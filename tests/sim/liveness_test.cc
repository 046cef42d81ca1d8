// Tests of the liveness checker: it reports a cluster that answers too late, and only such a
// cluster.
#include "troupe/storm/liveness.h"

#include <gtest/gtest.h>

#include "seeds.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/storm/cells.h"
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

// Returns true if the checker reports shards that are silent for `silence` after `faults` harmless
// faults. To get a silence of an exact length, this pauses the checker's own client.
bool Reports(uint64_t seed, int faults, absl::Duration silence) {
  Registry registry;
  Cells::Register(registry);
  Cluster cluster({.seed = seed}, registry);
  EXPECT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  bool reported = false;
  SimTestbed bed(cluster, [&](const auto&, const auto&) { reported = true; });
  Liveness liveness(bed);
  liveness.Start();
  cluster.OnStep([&] { liveness.Step(); });
  for (int i = 0; i < faults; ++i) {
    cluster.Pause("b");
    cluster.Run(absl::Milliseconds(50));
    cluster.Resume("b");
    cluster.Run(absl::Seconds(3));
  }
  cluster.world().Pause("patient", SimPause::kProcess);
  cluster.Run(silence);
  cluster.world().Resume("patient");
  cluster.Run(absl::Seconds(3));
  liveness.Stop();
  cluster.OnStep([] {});
  return reported;
}

TEST_P(LivenessTest, AllowsTwoSecondsOfSilenceAfterOneFault) {
  EXPECT_FALSE(Reports(GetParam(), 1, absl::Seconds(1.5)));
  EXPECT_TRUE(Reports(GetParam(), 1, absl::Seconds(2.5)));
}

TEST_P(LivenessTest, AllowsFiveSecondsOfSilenceWhereFaultsOverlap) {
  EXPECT_FALSE(Reports(GetParam(), 2, absl::Seconds(4.5)));
  EXPECT_TRUE(Reports(GetParam(), 2, absl::Seconds(5.5)));
}

INSTANTIATE_TEST_SUITE_P(Seeds, LivenessTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe::sim
