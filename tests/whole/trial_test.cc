// Tests of trials, which are random tests of whole clusters: they find no fault in the protocol,
// but quickly find a rule that is switched off.
//
// TROUPE_SEEDS=A..B runs other seeds than the few that every build runs. A failure prints its seed.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <string_view>

#include "absl/strings/str_join.h"
#include "mutating.h"
#include "mutations.h"
#include "seeds.h"
#include "troupe/storm/run.h"

namespace troupe::sim {
namespace {

TEST(Trial, FindsNothingWrong) {
  uint64_t answered = 0;
  absl::Duration time;
  const auto seeds = SeedsOr(1, ShortOrFull(10, 40));
  for (uint64_t seed : seeds) {
    const auto result = RunTrial({.seed = seed});
    if (std::getenv("TROUPE_VERBOSE")) {
      std::printf("seed %lu %s %s: %lu answers, %s\n", seed, result.prefix.c_str(),
                  result.checker.c_str(), result.answered,
                  absl::FormatDuration(result.virtual_time).c_str());
      std::fflush(stdout);
    }
    EXPECT_EQ(result.checker, "") << "seed " << seed << ", prefix " << result.prefix << ": "
                                  << absl::StrJoin(result.problems, "\n");
    answered += result.answered;
    time += result.virtual_time;
  }
  RecordProperty("answered", static_cast<int>(answered));
  std::printf("%zu seeds: %lu answers in %s of virtual time\n", seeds.size(), answered,
              absl::FormatDuration(time).c_str());
}

TEST(Trial, OfOneSeedIsTheSameTwice) {
  for (uint64_t seed : {3, 7}) {
    EXPECT_EQ(RunTrial({.seed = seed}).trace_hash, RunTrial({.seed = seed}).trace_hash) << seed;
  }
}

// Switches off one rule of the protocol after another. For each of these rules, one of the first 40
// seeds must find the resulting fault. The search begins with the seed that found the fault when
// this test was written, because that is faster.
TEST(Trial, FindsMutationsOfEachLayer) {
  REQUIRE_MUTATIONS();
  const std::map<std::string_view, uint64_t> first_seeds = {
      {"entry_by_node", 6},        {"answer_early", 2},           {"reads_without_lease", 3},
      {"answer_outside_batch", 2}, {"answer_before_quorum", 2},   {"told_outside_batch", 7},
      {"told_before_commit", 5},   {"savepoint_outside_batch", 6}};
  size_t rules = 0;
  for (const BrokenRule& broken : AllMutations()) {
    const auto first = first_seeds.find(broken.mutation->name);
    if (first == first_seeds.end()) continue;
    ++rules;
    RunResult found;
    const uint64_t seed = SeedThatFinds(broken, 40, found, first->second);
    EXPECT_NE(seed, 0u) << broken.mutation->name;
    if (seed != first->second)
      std::printf("%s is found by seed %lu\n", broken.mutation->name.data(), seed);
  }
  EXPECT_EQ(rules, first_seeds.size());
}

// This seed once found a bug. A client replaced its link to a node, but the node heard of the new
// link first and of the old link last. So the node kept using the old link, and no call reached the
// client's observers.
TEST(RegressionWithTraders, FindsNothing) {
  const auto result = sim::RunSeed({.seed = 238});
  EXPECT_TRUE(result.problems.empty()) << absl::StrJoin(result.problems, "\n");
}

}  // namespace
}  // namespace troupe::sim
