// ClockAgreement: the majority's time prevails, and a lone clock is followed with care (P9).
#include "troupe/membership/service/clock_agreement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace troupe {
namespace {

using ::testing::HasSubstr;

class ClockAgreementTest : public ::testing::Test {
 protected:
  static constexpr absl::Duration kRight = absl::ZeroDuration();
  static constexpr absl::Duration kDay = absl::Hours(24);
  static constexpr absl::Duration kFar = absl::Hours(24 * 400);

  // This node is "a".
  void Cluster(std::string_view names) {
    std::vector<ClockWitness> witnesses;
    for (const char name : names) witnesses.push_back({std::string(1, name), true, false});
    clocks_.SetWitnesses(witnesses);
  }
  static ClockReading Running(absl::Duration own, absl::Duration time) {
    return {.own = own, .time = time, .agreed = true, .trusted = time};
  }
  // Lets `seconds` pass while this node's clock is off by `own`. Returns the cluster time's error.
  std::optional<absl::Duration> After(int seconds, absl::Duration own) {
    clocks_.Step(now_, own);
    for (int i = 0; i < seconds; ++i) clocks_.Step(now_ += absl::Seconds(1), own);
    return clocks_.setting().offset;
  }
  bool held() const { return clocks_.setting().before_jump.has_value(); }

  absl::Time now_;
  ClockAgreement clocks_{"a", absl::Seconds(30), absl::Seconds(2)};
};

TEST_F(ClockAgreementTest, ANodeHasNoTimeUntilItHasHeardAnother) {
  Cluster("abc");
  EXPECT_EQ(After(100, kFar), std::nullopt);
  clocks_.OnReading("b", Running(kRight, kRight));
  EXPECT_EQ(After(0, kFar), kRight);
  EXPECT_THAT(clocks_.Trouble(), HasSubstr("its clock is 400 days ahead of the cluster's time"));
}

TEST_F(ClockAgreementTest, NodesThatStartTogetherWaitForTheClockThatDecides) {
  Cluster("abc");
  clocks_.OnReading("b", {.own = kRight});
  EXPECT_EQ(After(1, kFar), std::nullopt);
  clocks_.OnReading("c", {.own = kRight});
  EXPECT_EQ(After(0, kFar), kRight);
}

TEST_F(ClockAgreementTest, WithoutAMajorityTheClockNearestToTheStoredTimeWins) {
  Cluster("abc");
  clocks_.OnReading("b", {.own = kRight, .trusted = -3 * kDay});
  EXPECT_EQ(After(2, -4 * kDay), kRight);
  EXPECT_FALSE(held());
}

TEST_F(ClockAgreementTest, AGuessYieldsToAMajorityAtOnce) {
  Cluster("abc");
  clocks_.OnReading("b", {.own = kRight});
  EXPECT_EQ(After(2, kFar), kFar);
  clocks_.OnReading("c", {.own = kRight});
  EXPECT_EQ(After(0, kFar), kRight);
}

TEST_F(ClockAgreementTest, ANodeThatIsCutOffKeepsTheTime) {
  Cluster("abc");
  clocks_.OnReading("b", Running(kRight, kRight));
  After(0, kRight);
  clocks_.OnNoReading("b");
  EXPECT_EQ(After(100, kFar), kRight);
  EXPECT_FALSE(held());
}

TEST_F(ClockAgreementTest, TwoWrongClocksOfFiveDoNotPrevailWhileTwoRightOnesAreDown) {
  Cluster("abcde");
  clocks_.OnReading("b", Running(kFar, kRight));
  clocks_.OnReading("c", Running(kRight, kRight));
  EXPECT_EQ(After(100, kFar), kRight);
}

TEST_F(ClockAgreementTest, AJumpOfTheMajorityIsFollowedOnlyIfItLasts) {
  Cluster("abc");
  clocks_.OnReading("b", Running(kFar, kRight));
  EXPECT_EQ(After(29, kFar), kRight);
  EXPECT_TRUE(clocks_.setting().will_jump);
  clocks_.OnReading("b", Running(kRight, kRight));
  EXPECT_EQ(After(1, kRight), kRight);
  clocks_.OnReading("b", Running(kFar, kRight));
  EXPECT_EQ(After(29, kFar), kRight);
  EXPECT_EQ(After(1, kFar), kFar);
  EXPECT_FALSE(held());
  EXPECT_EQ(clocks_.Trouble(), "");
}

TEST_F(ClockAgreementTest, ANodeWhoseMonotonicClockStoodStillCatchesUpAtOnce) {
  Cluster("abc");
  for (const absl::Duration time : {kRight, absl::Hours(1)}) {
    for (const char* node : {"b", "c"}) clocks_.OnReading(node, Running(time, time));
    EXPECT_EQ(After(0, time), time);
  }
}

TEST_F(ClockAgreementTest, ASlowAnswerDoesNotMakeARightClockWrong) {
  Cluster("abc");
  for (const char* node : {"b", "c"})
    clocks_.OnReading(node, {.own = absl::Seconds(-4), .round_trip = absl::Seconds(4)});
  EXPECT_EQ(After(0, kRight), kRight);
}

TEST_F(ClockAgreementTest, ALoneNodeFollowsItsClockAndHoldsExpiryAfterMoreThanADay) {
  Cluster("a");
  After(0, kRight);
  EXPECT_EQ(After(0, absl::Milliseconds(900)), absl::Milliseconds(900));
  EXPECT_EQ(After(30, kDay), kDay);
  EXPECT_FALSE(held());
  EXPECT_EQ(After(30, 3 * kDay), 3 * kDay);
  EXPECT_TRUE(held());
  EXPECT_THAT(clocks_.Trouble(), HasSubstr("has moved 2 days forwards"));
  After(30, kDay);
  EXPECT_FALSE(held()) << "the clock is back";
  After(30, -kDay);
  EXPECT_TRUE(held());
  EXPECT_TRUE(clocks_.Confirm());
  After(30, -kDay);
  EXPECT_FALSE(held());
  EXPECT_FALSE(clocks_.Confirm());
}

TEST_F(ClockAgreementTest, ARestartHoldsExpiryAfterThirtyDaysForwardsOrADayBack) {
  const struct {
    int days;
    bool was_held, held;
  } cases[] = {
      {29, false, false}, {31, false, true}, {-2, false, true}, {2, true, true}, {0, true, false}};
  for (const auto& one : cases) {
    ClockAgreement clocks("a", absl::Seconds(30), absl::Seconds(2));
    clocks.Restore(kRight, one.was_held);
    clocks.SetWitnesses({{"a", true, false}});
    clocks.Step(now_, one.days * kDay);
    EXPECT_EQ(clocks.mine().time, one.days * kDay);
    EXPECT_EQ(clocks.mine().held, one.held) << one.days;
  }
}

TEST_F(ClockAgreementTest, ANewNodeTakesOverAHoldAndLearnsOfItsEnd) {
  Cluster("ab");
  clocks_.OnReading("b", {.own = kFar, .time = kFar, .trusted = kRight, .held = true});
  EXPECT_EQ(After(5, kRight), kFar);
  EXPECT_TRUE(held());
  clocks_.OnReading("b", {.own = kFar, .time = kFar, .trusted = kFar});
  After(0, kRight);
  EXPECT_FALSE(held());
}

}  // namespace
}  // namespace troupe
