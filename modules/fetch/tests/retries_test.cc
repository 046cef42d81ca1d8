// Tests of the rules of retries, which methods and workflows share.
#include "troupe/fetch/retries.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

constexpr absl::Time kFirstAttempt = absl::UnixEpoch();

TEST(Retries, AnAnswerMeansWhatTheDraftAndStripeSay) {
  using enum OutsideEffect;
  struct Row {
    unsigned status;
    WebHeaders headers;
    bool may_have_left;
    OutsideEffect effect;
    bool retries;
  };
  const Row table[] = {
      {201, {}, true, kTaken, false},
      {402, {}, true, kNone, false},
      {409, {}, false, kNone, false},
      {409, {}, true, kUnknown, true},
      {409, {{"idempotent-replayed", "true"}}, true, kNone, false},
      {409, {{"Stripe-Should-Retry", "false"}}, true, kUnknown, false},
      {409, {{"Stripe-Should-Retry", "true"}}, false, kNone, true},
      {401, {}, true, kUnknown, false},
      {429, {}, false, kNone, true},
      {429, {}, true, kUnknown, true},
      {500, {}, false, kUnknown, true},
      {500, {{"Stripe-Should-Retry", "false"}}, false, kUnknown, false},
      {500, {{"Idempotent-Replayed", "true"}}, true, kUnknown, false},
      {503, {{"x-should-retry", "False"}}, false, kUnknown, false},
  };
  for (const Row& row : table) {
    const AttemptVerdict verdict =
        JudgeAttempt({WebAnswer{row.status, row.headers, ""}, 1},
                     {.may_have_left = row.may_have_left}, kFirstAttempt);
    EXPECT_EQ(verdict.effect, row.effect) << "row " << &row - table;
    EXPECT_EQ(verdict.retry.has_value(), row.retries) << "row " << &row - table;
  }
}

TEST(Retries, OnlyAnAttemptThatHasLeftCanHaveAnEffect) {
  const auto effect = [](uint32_t sendings) {
    return JudgeAttempt({std::nullopt, sendings, WebAttempt::Trouble::kBroken}, {}, {}).effect;
  };
  EXPECT_EQ(effect(0), OutsideEffect::kNone);
  EXPECT_EQ(effect(1), OutsideEffect::kUnknown);
  EXPECT_TRUE(JudgeAttempt({WebAnswer{409, {}, ""}, 2}, {}, {}).retry) << "libcurl has retried it";
}

TEST(Retries, AKeyThatMayHaveArrivedIsNotSentWhenItMayBeForgotten) {
  const RetryPolicy week{.give_up_after = absl::Hours(7 * 24)};
  const auto goes_on = [&week](bool may_have_left, int hours) {
    return NextAttempt(week, {1, may_have_left, kFirstAttempt}, {},
                       kFirstAttempt + absl::Hours(hours), 0)
        .has_value();
  };
  EXPECT_TRUE(goes_on(true, 23));
  EXPECT_FALSE(goes_on(true, 24));
  EXPECT_TRUE(goes_on(false, 24));
  EXPECT_FALSE(goes_on(false, 7 * 24));
}

}  // namespace
}  // namespace troupe
