// Tests of the functions that read requests and answers.
#include "troupe/fetch/web_request.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

std::optional<absl::Duration> WaitFor(WebHeaders headers) {
  const absl::Time now = absl::FromCivil(absl::CivilSecond(2027, 1, 5, 12), absl::UTCTimeZone());
  return RetryAfter({503, std::move(headers), ""}, now);
}

TEST(RetryAfter, ReadsSecondsAndAllThreeFormsOfDates) {
  for (const char* text : {"90", " 90 ", "Tue, 05 Jan 2027 12:01:30 GMT",
                           "Tuesday, 05-Jan-27 12:01:30 GMT", "Tue Jan  5 12:01:30 2027"}) {
    EXPECT_EQ(WaitFor({{"retry-after", text}}), absl::Seconds(90)) << text;
  }
  EXPECT_EQ(WaitFor({{"Retry-After", "Mon, 04 Jan 2027 12:00:00 GMT"}}), absl::ZeroDuration());
  EXPECT_GT(WaitFor({{"Retry-After", "99999999999999999999999"}}), absl::Hours(24 * 365));
}

TEST(RetryAfter, CountsADateByTheClockOfTheService) {
  EXPECT_EQ(WaitFor({{"Date", "Tue, 05 Jan 2027 09:00:00 GMT"},
                     {"Retry-After", "Tue, 05 Jan 2027 09:00:30 GMT"}}),
            absl::Seconds(30));
}

TEST(RetryAfter, IgnoresAMalformedHeader) {
  EXPECT_EQ(WaitFor({}), std::nullopt);
  for (const char* text : {"", "-5", "soon", "infinite-future", "Tue, 35 Jan 2027 12:01:30 GMT"})
    EXPECT_EQ(WaitFor({{"Retry-After", text}}), std::nullopt) << text;
}

}  // namespace
}  // namespace troupe
