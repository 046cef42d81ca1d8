// Simulator seeds that once found a fault.
//
// A seed repeats the same run only as long as the code of the simulator and the nodes does not
// change. After a change, the same seed gives another run, which may miss the old fault. So each
// entry names the commit at which the seed failed, and a directed test that covers the fault in
// every version. If no other file has such a test, it is in this file. TROUPE_SEEDS does not change
// which seeds run here.
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "cluster_fixture.h"
#include "troupe/storm/nemesis.h"
#include "troupe/storm/run.h"

namespace troupe {
namespace {

struct Regression {
  uint64_t seed;
  const char* prefix;    // The script that begins the run. "": the seed decides; "none": no script.
  const char* found_at;  // The commit at which this seed failed.
  const char* what;
  const char* directed;
};

constexpr Regression kRegressions[] = {
    {77, "none", "d4c2d86~1", "calls on a link that a newer run replaced waited for their deadline",
     "cluster_test: ClusterTest.CallsToARunThatWasReplacedWithoutAWordAreSentAgain"},
    {215, "none", "d4c2d86~1", "the same, as a primary came back", "as for 77"},
    {485, "none", "d4c2d86~1", "the same, under a split", "as for 77"},
    {790, "handoff", "b0a7e13",
     "a leave at its limit ended the only copy in the ISR, with its learners a second away",
     "leave_test: LeaveTest.DoesNotEndTheLastCopyAtItsLimit"},
    {20791, "none", "68dc867",
     "a node whose disk had an old map took its own data directory for a copy and gave up its vote",
     "none yet: it takes a map record that is older than the last registration"},
    {1002, "power-loss", "6e8195a",
     "a verdict of death that was refuted while it was checked stood for ever: the coordinator saw "
     "no quorum, and a voter change with three pending never ended",
     "bank_test: Found/BankTest.MoneyIsConservedThroughAStorm; below, what was suspected first"},
};

class RegressionTest : public ::testing::TestWithParam<Regression> {};

TEST_P(RegressionTest, FindsNothing) {
  sim::RunOptions options;
  options.seed = GetParam().seed;
  options.prefix = GetParam().prefix;
  const auto result = sim::RunSeed(options);
  EXPECT_TRUE(result.problems.empty())
      << absl::StrJoin(result.problems, "\n") << "\nonce it was: " << GetParam().what;
}

INSTANTIATE_TEST_SUITE_P(Seeds, RegressionTest, ::testing::ValuesIn(kRegressions),
                         [](const auto& info) { return std::to_string(info.param.seed); });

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

// Five voters of which two are excluded become three, and depend on these before a map shows it.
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
