// WaitGauge: the typical wait of a round goes by time, and not by the number of waits.
#include "troupe/actors/replication/wait_gauge.h"

#include <gtest/gtest.h>

#include "start_time.h"

namespace troupe {
namespace {

using absl::Milliseconds;

// Returns the typical wait of 200 ms in which one wait is `long_ms`, and all others are 1 ms.
std::optional<absl::Duration> TypicalWithOneOf(int long_ms) {
  WaitGauge gauge;
  absl::Time now = kStart;
  gauge.Add(now, Milliseconds(1));
  gauge.EndRound(now);
  gauge.Add(now += Milliseconds(long_ms), Milliseconds(long_ms));
  for (int i = long_ms; i < 200; ++i) gauge.Add(now += Milliseconds(1), Milliseconds(1));
  gauge.EndRound(now);
  return gauge.last();
}

TEST(WaitGauge, TakesTheWaitThatFillsAThirdOfTheRound) {
  EXPECT_EQ(TypicalWithOneOf(60), Milliseconds(1));
  EXPECT_EQ(TypicalWithOneOf(70), Milliseconds(70));
}

TEST(WaitGauge, ARoundWithoutAWaitSaysNothingAndForgetsNothing) {
  WaitGauge gauge;
  gauge.Add(kStart, Milliseconds(30));
  gauge.EndRound(kStart);
  for (int i = 1; i < 5; ++i) gauge.EndRound(kStart + absl::Seconds(i));
  EXPECT_EQ(gauge.last(), std::nullopt);
  EXPECT_EQ(gauge.measured(), kStart);
  EXPECT_EQ(gauge.Lately(), Milliseconds(30));
  EXPECT_EQ(gauge.Shortest(), Milliseconds(30));
}

TEST(WaitGauge, TakesWaitsOfAnyLength) {
  for (const absl::Duration wait : {absl::ZeroDuration(), absl::Hours(1)}) {
    WaitGauge gauge;
    gauge.Add(kStart, wait);
    gauge.EndRound(kStart);
    EXPECT_NEAR(absl::ToDoubleSeconds(*gauge.last()), absl::ToDoubleSeconds(wait), 0.001);
  }
}

}  // namespace
}  // namespace troupe
