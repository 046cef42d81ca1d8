#include "troupe/runtime/log_throttle.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(LogThrottle, LetsAFewMessagesThroughInEachPeriodAndCountsTheOthers) {
  LogThrottle throttle(2, absl::Seconds(1));
  const absl::Time start = absl::UnixEpoch();
  EXPECT_EQ(throttle.Admit(start), 0u);
  EXPECT_EQ(throttle.Admit(start), 0u);
  EXPECT_EQ(throttle.Admit(start), std::nullopt);
  EXPECT_EQ(throttle.Admit(start + absl::Milliseconds(999)), std::nullopt);
  EXPECT_EQ(throttle.Admit(start + absl::Seconds(1)), 2u);
  EXPECT_EQ(throttle.Admit(start + absl::Seconds(5)), 0u);
}

}  // namespace
}  // namespace troupe
