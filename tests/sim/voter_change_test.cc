// Tests of a cluster that changes its voters while further nodes die.
#include <gtest/gtest.h>

#include "cluster_fixture.h"
#include "troupe/storm/nemesis.h"

namespace troupe {
namespace {

class VoterChangeTest : public ClusterFixture {};

// While the cluster replaces a dead voter by a new voter, the new voter dies for good, too. This
// change must still finish, because a majority of the old voters and of the new voters is alive.
// The next change then replaces the second dead voter.
TEST_P(VoterChangeTest, EndsThoughAPendingVoterDiesForGood) {
  auto options = Options();
  options.diskless = {"a", "b", "c", "d", "e"};
  options.nodes = {"a", "b", "c", "d"};
  Start({"a", "b", "c", "d"}, options);
  const auto map = [&] { return cluster_->NewestMap(); };
  ASSERT_EQ(map()->voters.size(), 3u);
  cluster_->Kill(map()->voters.back().node);
  std::string fresh;  // The voter that the change adds.
  const auto pending = [&] {
    for (const VoterId& voter : map()->pending) {
      const auto& now = map()->voters;
      if (std::find(now.begin(), now.end(), voter) == now.end()) fresh = voter.node;
    }
    return !fresh.empty();
  };
  ASSERT_TRUE(cluster_->RunUntil(pending)) << cluster_->Describe();
  cluster_->Kill(fresh);
  cluster_->Add("e");
  EXPECT_TRUE(cluster_->AwaitStable(absl::Seconds(20))) << cluster_->Describe();
  EXPECT_EQ(map()->voters.size(), 3u);
}

// Five voters of which two are marked down become three, and depend on these before a map shows it.
TEST_P(VoterChangeTest, FaultsEraseOnlyOneOfTheThreeVotersToBe) {
  Start({"a", "b", "c", "d", "e"});
  cluster_->Kill("b");
  cluster_->Kill("c");
  ASSERT_TRUE(cluster_->RunUntil([&] {
    const auto map = cluster_->NewestMap();
    return !map->FindNode("b")->alive() && !map->FindNode("c")->alive();
  }));
  sim::Arena arena(*cluster_, Random(1), sim::FaultBudget::kBeyond);
  ASSERT_TRUE(arena.MayLose("d", SimDiskAfter::kErase));
  arena.Kill("d", SimDiskAfter::kErase);
  EXPECT_FALSE(arena.MayLose("e", SimDiskAfter::kErase));
}

INSTANTIATE_TEST_SUITE_P(Seeds, VoterChangeTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace troupe
