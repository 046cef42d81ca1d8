// Switches off each rule of the protocol in turn, and checks that trials (random tests of whole
// clusters) find the resulting fault. If the rule is a margin, checks that they find none.
//
// For each rule, prints how many seeds were needed to find the fault, and which checker found it.
// TROUPE_SEEDS=N: tries at most N seeds for each rule.
// TROUPE_PREFIX=NAME: runs only trials that begin with the script NAME.
// TROUPE_MUTATIONS=all: also switches off the rules whose faults trials do not have to find.
#include "mutations.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "mutating.h"

namespace troupe::sim {
namespace {

constexpr uint64_t kSeedsForMargins = 40;

uint64_t SeedsMax() {
  const char* given = std::getenv("TROUPE_SEEDS");
  return given == nullptr ? 2000 : std::strtoull(given, nullptr, 10);
}

class MutationTest : public ::testing::TestWithParam<BrokenRule> {};

TEST_P(MutationTest, IsFoundOut) {
  REQUIRE_MUTATIONS();
  const BrokenRule broken = GetParam();
  if (broken.found_by != FoundBy::kTrial && std::getenv("TROUPE_MUTATIONS") == nullptr) {
    if (RunResult harm; broken.found_by == FoundBy::kMargin) {
      ASSERT_EQ(SeedThatFinds(broken, std::min(SeedsMax(), kSeedsForMargins), harm), 0u)
          << broken.mutation->name << " is no margin: " << harm.problems.front();
    }
    std::printf("| %s | %s | - | | %s |\n", broken.mutation->name.data(),
                broken.mutation->rule.data(), broken.second.data());
    return;
  }
  RunResult found;
  const uint64_t seeds = SeedThatFinds(broken, SeedsMax(), found);
  std::printf("| %s | %s | %s | %s | %s |\n", broken.mutation->name.data(),
              broken.mutation->rule.data(), seeds == 0 ? "-" : std::to_string(seeds).c_str(),
              found.checker.c_str(), found.prefix.c_str());
  std::printf("%s\n", found.problems.empty() ? "" : found.problems.front().substr(0, 300).c_str());
  if (broken.found_by != FoundBy::kTrial) return;
  EXPECT_NE(seeds, 0u) << broken.mutation->name << ", rule " << broken.mutation->rule
                       << ", was not found";
}

INSTANTIATE_TEST_SUITE_P(All, MutationTest, ::testing::ValuesIn(AllMutations()),
                         [](const auto& info) { return std::string(info.param.mutation->name); });

}  // namespace
}  // namespace troupe::sim
