// Random schedules of voters and proposers of the register (the replicated value that holds the
// cluster map): all values that are chosen must form one chain.
//
// TROUPE_WALK_SEED=7 chooses another seed, and TROUPE_WALK_STEPS=20000000 a longer run.
#include <cstdio>

#include "gtest/gtest.h"
#include "mutating.h"
#include "register_world.h"
#include "seeds.h"

namespace troupe {
namespace {

const uint64_t kSeed = FromEnvironment("TROUPE_WALK_SEED", 1);
const uint64_t kSteps = FromEnvironment("TROUPE_WALK_STEPS", 2'000'000);

struct Result {
  uint64_t steps = 0, runs = 0, versions = 0, kept = 0, joint = 0, stuck = 0;
  std::string violation;
};

// Does short runs, each with its own plan, until a run breaks a rule or `steps` steps are done.
Result Explore(uint64_t seed, uint64_t steps, WorldMutation mutation) {
  Result result;
  Random random(seed);
  while (result.steps < steps && result.violation.empty()) {
    RegisterWorld world(DrawPlan(random, mutation), Random(random.Next()), mutation);
    uint64_t length = 60 + random.Below(300);
    for (uint64_t i = 0; i < length && world.violation().empty(); ++i) world.Step();
    result.steps += length;
    ++result.runs;
    if (world.violation().empty() && !world.MakesProgressWhenHealed()) ++result.stuck;
    result.versions += world.versions_chosen();
    result.kept += world.kept_ballots_used();
    result.joint += world.joint_changes();
    result.violation = world.violation();
  }
  return result;
}

TEST(RegisterSim, AllThatIsChosenIsOneChainAndGoesOnAfterHealing) {
  Result result = Explore(kSeed, kSteps, WorldMutation::kNone);
  std::printf(
      "seed %llu: %llu steps, %llu runs, %llu versions chosen, %llu voter changes, %llu proposals "
      "on a kept ballot, %llu stuck\n",
      static_cast<unsigned long long>(kSeed), static_cast<unsigned long long>(result.steps),
      static_cast<unsigned long long>(result.runs),
      static_cast<unsigned long long>(result.versions),
      static_cast<unsigned long long>(result.joint), static_cast<unsigned long long>(result.kept),
      static_cast<unsigned long long>(result.stuck));
  EXPECT_EQ(result.violation, "") << "seed " << kSeed;
  EXPECT_EQ(result.stuck, 0u) << "seed " << kSeed;
  EXPECT_GT(result.versions, result.steps / 100);
  EXPECT_GT(result.joint, result.steps / 10000);
  EXPECT_GT(result.kept, result.steps / 1000);
}

// Injects a bug (`mutation`) into the voters or proposers, and checks that the simulation finds it.
// Returns the number of steps needed. Measured with the seeds 1 to 6:
//   kPromiseNotKept  3,000 to 53,000
//   kAmnesia         5,000 to 284,000
//   kBuildOnUnchosen 13,000 to 185,000
//   kOneSetOnly      700,000 to 3,400,000, and with one seed more than 4,000,000
uint64_t StepsUntilFound(WorldMutation mutation, uint64_t steps_max) {
  Result result = Explore(kSeed, steps_max, mutation);
  std::printf("found after %llu steps: %s\n", static_cast<unsigned long long>(result.steps),
              result.violation.c_str());
  EXPECT_NE(result.violation, "") << "not found in " << result.steps << " steps";
  return result.steps;
}

TEST(RegisterSim, FindsAPromiseThatIsNotKept) {
  REQUIRE_MUTATIONS();
  StepsUntilFound(WorldMutation::kPromiseNotKept, 1'000'000);
}
TEST(RegisterSim, FindsAVoterThatForgets) {
  REQUIRE_MUTATIONS();
  StepsUntilFound(WorldMutation::kAmnesia, 1'000'000);
}
TEST(RegisterSim, FindsAJointChangeThatCountsOneSet) {
  REQUIRE_MUTATIONS();
  StepsUntilFound(WorldMutation::kOneSetOnly, 4'000'000);
}
TEST(RegisterSim, FindsAChangeBuiltOnWhatWasNeverChosen) {
  REQUIRE_MUTATIONS();
  StepsUntilFound(WorldMutation::kBuildOnUnchosen, 4'000'000);
}

}  // namespace
}  // namespace troupe
