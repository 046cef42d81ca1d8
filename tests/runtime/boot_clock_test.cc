// Tests of BootClock.
#include "troupe/runtime/os/boot_clock.h"

#include "absl/time/clock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(BootClockTest, ARecentTimeLiesBetweenTheReadingsAroundIt) {
  const BootClock clock;
  for (int i = 0; i < 1000; ++i) {
    const absl::Time before = clock.Now();
    const absl::Time recent = clock.Recent();
    ASSERT_LE(before, recent);
    ASSERT_LE(recent, clock.Now());
  }
}

TEST(BootClockTest, ARecentTimeShowsLongWorkAndShortSleep) {
  const BootClock clock;
  const absl::Time start = clock.Recent();
  absl::SleepFor(absl::Milliseconds(200));
  const absl::Time after_work = clock.Recent();
  EXPECT_GT(after_work, start);
  absl::SleepFor(absl::Microseconds(10));
  BootClock::ForgetRecent();
  EXPECT_GT(clock.Recent(), after_work);
}

}  // namespace
}  // namespace troupe
