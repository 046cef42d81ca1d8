// TROUPE_INVARIANT: a broken invariant ends the process, says why, and blames no actor.
#include "troupe/runtime/invariant.h"

#include <gtest/gtest.h>

#include <csignal>

#include "troupe/runtime/os/crash_handler.h"

namespace troupe {
namespace {

using ::testing::KilledBySignal;

void Apply(uint64_t seq, uint64_t last) { TROUPE_INVARIANT(seq == last + 1, seq, last); }

TEST(Invariant, EvaluatesNoValueWhileItHolds) {
  int evaluated = 0;
  TROUPE_INVARIANT(evaluated == 0, ++evaluated);
  TROUPE_INVARIANT(evaluated == 0);
  EXPECT_FALSE(AnInvariantIsBroken());
}

TEST(Invariant, EndsTheProcessEvenIfACallerCatchesEverything) {
  const auto swallow = [] {
    try {
      Apply(7, 5);
    } catch (...) {
    }
  };
  EXPECT_EXIT(swallow(), KilledBySignal(SIGABRT),
              "this is a bug in troupe at=.*invariant_test.cc:[0-9]+ "
              "condition=\"seq == last . 1\" values=\"seq, last = 7, 5\"");
}

TEST(Invariant, BlamesNoActorWhoseCodeIsRunning) {
  const auto within_an_actor = [] {
    InstallCrashHandler("n1", "");
    const UserCode actor({.type_name = "Order", .key = "17"});
    const UserCode::Scope scope(actor.For({.place = "Order.add"}));
    Apply(7, 5);
  };
  EXPECT_EXIT(within_an_actor(), KilledBySignal(SIGABRT),
              "n1 this node has crashed cause=a bug in troupe\n");
}

#ifdef TROUPE_MUTATIONS
TEST(Invariant, GivesWayToAMutation) {
  const Mutation any;
  internal::active_mutation = &any;
  Apply(7, 5);
  internal::active_mutation = nullptr;
}
#endif

}  // namespace
}  // namespace troupe
