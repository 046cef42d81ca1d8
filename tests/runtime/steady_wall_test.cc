// Tests of SteadyWall, a filtered wall clock: it follows a lasting change of the computer's clock,
// but ignores a brief jump.
#include "troupe/runtime/steady_wall.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

struct TestClock final : Clock {
  absl::Time Now() const override { return now; }
  absl::Time WallNow() const override { return now + offset; }
  absl::Time now = absl::FromUnixSeconds(1000);
  absl::Duration offset = absl::Hours(100);
};

class SteadyWallTest : public ::testing::Test {
 protected:
  // Reads the SteadyWall each second for `time`. Returns how far it is ahead of a wall clock that
  // was never changed.
  absl::Duration Run(absl::Duration time) {
    for (const absl::Time end = clock_.now + time; clock_.now < end;) {
      clock_.now += absl::Seconds(1);
      wall_.Read(clock_);
    }
    return wall_.Read(clock_) - clock_.now - absl::Hours(100);
  }
  TestClock clock_;
  SteadyWall wall_{absl::Seconds(30)};
};

TEST_F(SteadyWallTest, GoesOnThoughTheClockIsWrongForAMoment) {
  EXPECT_EQ(Run(absl::Seconds(5)), absl::ZeroDuration());
  for (const absl::Duration jump : {absl::Hours(2), -absl::Hours(2)}) {
    clock_.offset += jump;
    EXPECT_EQ(Run(absl::Seconds(20)), absl::ZeroDuration());
    clock_.offset -= jump;
    EXPECT_EQ(Run(absl::Seconds(20)), absl::ZeroDuration());
  }
}

TEST_F(SteadyWallTest, FollowsWhatLasts) {
  Run(absl::Seconds(5));
  clock_.offset += absl::Hours(2);
  EXPECT_EQ(Run(absl::Seconds(29)), absl::ZeroDuration());
  EXPECT_EQ(Run(absl::Seconds(2)), absl::Hours(2));
}

TEST_F(SteadyWallTest, FollowsSmallStepsAtOnce) {
  Run(absl::Seconds(5));
  clock_.offset += absl::Milliseconds(900);
  EXPECT_EQ(Run(absl::Seconds(1)), absl::Milliseconds(900));
}

}  // namespace
}  // namespace troupe
