// Tests of cron expressions and time zones: when they are due, and what mistakes get.
#include "troupe/reminders/calendar/calendar.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/str_split.h"
#include "local_times.h"
#include "troupe/reminders/calendar/time_zones.h"

namespace troupe {
namespace {

Calendar CalendarOf(const std::string& cron, const std::string& zone) {
  return Calendar(CronExpression::Parse(cron).value(), FindTimeZone(zone).value());
}

struct DueTimes {
  const char* cron;
  const char* zone;
  const char* times;  // The time at which the search starts, and then the due times.
};

void ExpectDueTimes(std::initializer_list<DueTimes> table) {
  for (const auto& [cron, zone, text] : table) {
    const Calendar calendar = CalendarOf(cron, zone);
    const std::vector<std::string> times = absl::StrSplit(text, ", ");
    CalendarTime due = calendar.FirstAfter(LocalTimeOf(times[0]));
    for (size_t i = 1; i < times.size(); ++i, due = calendar.Next(due))
      EXPECT_EQ(due.at, LocalTimeOf(times[i])) << cron << " in " << zone << ": " << times[i];
  }
}

TEST(Calendar, ReadsListsRangesStepsAndNames) {
  ExpectDueTimes({
      {"* * * * *", "UTC", "2027-12-31 23:58Z, 2027-12-31 23:59Z, 2028-01-01 00:00Z"},
      {"5,50 9-10 * * *", "UTC",
       "2027-01-05 09:05Z, 2027-01-05 09:50Z, 2027-01-05 10:05Z, 2027-01-05 10:50Z, "
       "2027-01-06 09:05Z"},
      {"10-40/20 */12 * * ?", "UTC",
       "2027-01-05 00:00Z, 2027-01-05 00:10Z, 2027-01-05 00:30Z, 2027-01-05 12:10Z"},
      {"50/5 3 * * *", "UTC",
       "2027-01-05 00:00Z, 2027-01-05 03:50Z, 2027-01-05 03:55Z, 2027-01-06 03:50Z"},
      {" 0\t9  * * mon-Fri ", "UTC", "2027-01-08 08:00Z, 2027-01-08 09:00Z, 2027-01-11 09:00Z"},
      {"0 0 * * SAT-SUN", "UTC",
       "2027-01-05 00:00Z, 2027-01-09 00:00Z, 2027-01-10 00:00Z, 2027-01-16 00:00Z"},
      {"0 0 * * 7", "UTC", "2027-01-05 00:00Z, 2027-01-10 00:00Z"},
      {"0 0 1 JAN,jul *", "UTC", "2027-01-05 00:00Z, 2027-07-01 00:00Z, 2028-01-01 00:00Z"},
      {"0 9 * * *", "Asia/Kathmandu", "2027-01-05 00:00Z, 2027-01-05 09:00+05:45"},
      {"@hourly", "Asia/Kolkata", "2027-01-05 00:00Z, 2027-01-05 00:30Z"},
      {"@daily", "UTC", "2027-01-05 00:00Z, 2027-01-06 00:00Z"},
      {"@weekly", "UTC", "2027-01-05 00:00Z, 2027-01-10 00:00Z"},
      {"@monthly", "UTC", "2027-01-05 00:00Z, 2027-02-01 00:00Z"},
      {"@YEARLY", "UTC", "2027-01-05 00:00Z, 2028-01-01 00:00Z"},
  });
}

TEST(Calendar, KnowsTheLengthsOfMonths) {
  ExpectDueTimes({
      {"0 0 31 * *", "UTC", "2027-01-31 00:00Z, 2027-03-31 00:00Z, 2027-05-31 00:00Z"},
      {"0 0 L * *", "UTC", "2028-01-31 00:00Z, 2028-02-29 00:00Z, 2028-03-31 00:00Z"},
      {"0 0 29 2 *", "UTC", "2095-01-01 00:00Z, 2096-02-29 00:00Z, 2104-02-29 00:00Z"},
  });
}

TEST(Calendar, TakesEitherKindOfDayUnlessOneBeginsWithAStar) {
  ExpectDueTimes({
      {"0 0 13 * FRI", "UTC",
       "2027-01-05 00:00Z, 2027-01-08 00:00Z, 2027-01-13 00:00Z, 2027-01-15 00:00Z"},
      {"0 0 */2 * FRI", "UTC", "2027-01-05 00:00Z, 2027-01-15 00:00Z, 2027-01-29 00:00Z"},
  });
}

TEST(Calendar, IsDueOnceAtTheChangeForLocalTimesThatAreSkipped) {
  ExpectDueTimes({
      {"30 2 * * *", "Europe/Berlin",
       "2024-03-30 02:30+01:00, 2024-03-31 03:00+02:00, 2024-04-01 02:30+02:00"},
      {"0,30 2,3 * * *", "America/New_York",
       "2024-03-10 00:00-05:00, 2024-03-10 03:00-04:00, 2024-03-10 03:30-04:00"},
      {"@daily", "America/Sao_Paulo",
       "2017-10-14 12:00-03:00, 2017-10-15 01:00-02:00, 2017-10-16 00:00-02:00"},
      {"15 2 * * *", "Australia/Lord_Howe", "2024-10-06 00:00+10:30, 2024-10-06 02:30+11:00"},
      // Samoa left out a whole day.
      {"0 12 * * *", "Pacific/Apia",
       "2011-12-29 12:00-10:00, 2011-12-31 00:00+14:00, 2011-12-31 12:00+14:00"},
  });
}

TEST(Calendar, IsDueOnlyTheFirstTimeAtALocalTimeThatIsRepeated) {
  ExpectDueTimes({
      {"30 2 * * *", "Europe/Berlin",
       "2024-10-26 02:30+02:00, 2024-10-27 02:30+02:00, 2024-10-28 02:30+01:00"},
      {"30 2 * * *", "Europe/Berlin", "2024-10-27 02:10+01:00, 2024-10-28 02:30+01:00"},
      {"0 */2 * * *", "Europe/Berlin",
       "2024-10-27 01:00+02:00, 2024-10-27 02:00+02:00, 2024-10-27 04:00+01:00"},
  });
}

TEST(Calendar, KeepsTheRhythmOfAnExpressionThatHasEveryHour) {
  ExpectDueTimes({
      {"*/30 * * * *", "Europe/Berlin",
       "2024-10-27 01:59+02:00, 2024-10-27 02:00+02:00, 2024-10-27 02:30+02:00, "
       "2024-10-27 02:00+01:00, 2024-10-27 02:30+01:00, 2024-10-27 03:00+01:00"},
      {"20 0-23 * * *", "Europe/Berlin", "2024-03-31 01:20+01:00, 2024-03-31 03:20+02:00"},
  });
}

TEST(Calendar, CountsManyDueTimesAsIfItVisitedEach) {
  const absl::Time start = LocalTimeOf("2024-03-27 11:11Z");
  for (const char* zone : {"Europe/Berlin", "America/Nuuk", "Australia/Lord_Howe"}) {
    for (const char* cron : {"10,40 * * * *", "0,30 1-3,23 * * *", "30 2,23 * * SAT"}) {
      const Calendar calendar = CalendarOf(cron, zone);
      const CalendarTime first = calendar.FirstAfter(start);
      CalendarTime due = first;
      for (uint64_t steps = 0; due.at < start + absl::Hours(24 * 220); ++steps) {
        if (steps % 997 == 0 || steps < 8) {
          EXPECT_EQ(calendar.Step(first, due.at).steps, steps) << cron << " in " << zone;
          EXPECT_EQ(calendar.Step(first, absl::InfiniteFuture(), steps).due, due) << cron << zone;
        }
        due = calendar.Next(due);
      }
    }
  }
}

TEST(CronExpression, SaysWhatIsWrongAndWhatWouldBeRight) {
  const std::pair<std::string, const char*> table[] = {
      {"0 0 9 * * *", "expected 5 fields (minute, hour, day of the month, month, day of the week)"},
      {" ", "got 0"},
      {"60 * * * *", "the minute is \"60\", expected 0 to 59"},
      {"0 24 * * *", "the hour is \"24\", expected 0 to 23"},
      {"0 0 0 * *", "the day of the month is \"0\", expected 1 to 31"},
      {"0 0 1 June *", "the month is \"June\", expected 1 to 12, or JAN to DEC"},
      {"0 0 * * 8", "the day of the week is \"8\""},
      {"0 0 * * MON#1", "the day of the week is \"MON#1\""},
      {"1,,2 * * * *", "the minute is \"\""},
      {"-1 * * * *", "the minute is \"\""},
      {"+1 * * * *", "the minute is \"+1\""},
      {"99999999999 * * * *", "expected 0 to 59"},
      {"*/0 * * * *", "the step of the minute is \"0\", expected 1 to 60"},
      {"*/90 * * * *", "for other periods, use `every`"},
      {"0 22-2 * * *", "the range 22-2 of the hour runs backwards: write 22-23,0-2"},
      {"0 0 30 2 *", "the month 2 never has a day 30"},
      {"0 0 31 APR,JUN MON", "never has a day 31"},
      {"@reboot", "expected @hourly, @daily"},
      {"@every 5m", "for a period, use `every`"},
      {std::string(300, '1'), "it has 300 bytes, expected at most 256"},
  };
  for (const auto& [cron, error] : table)
    EXPECT_THAT(CronExpression::Parse(cron).status().ToString(), ::testing::HasSubstr(error));
}

TEST(FindTimeZone, AcceptsOnlyNamesOfTheDatabase) {
  for (const char* name : {"", "Berlin", "Europe", "europe/berlin", "localtime", "/etc/localtime",
                           "Europe/../UTC", "Europe//Berlin", "+01:00", "Fixed/UTC+01:00:00"}) {
    EXPECT_THAT(FindTimeZone(name).status().ToString(), ::testing::HasSubstr("knows no time zone"))
        << name;
  }
}

TEST(FindTimeZone, SaysThatTheDatabaseIsMissingAndStillKnowsUtc) {
  const WithoutZoneDatabase without;
  EXPECT_THAT(FindTimeZone("Europe/Berlin").status().ToString(),
              ::testing::HasSubstr("install the package tzdata"));
  EXPECT_TRUE(FindTimeZone("UTC").ok());
}

TEST(FindTimeZone, KnowsOldNamesThatHaveNoFile) {
  const std::filesystem::path zones = ::testing::TempDir() + "zones" + std::to_string(::getpid());
  std::filesystem::create_directories(zones / "Asia");
  std::filesystem::copy_file("/usr/share/zoneinfo/Asia/Kolkata", zones / "Asia/Kolkata");
  std::ofstream(zones / "tzdata.zi") << "L Asia/Kolkata Old/Name\n";
  const WithoutZoneDatabase restores;
  ::setenv("TZDIR", zones.c_str(), 1);
  for (const char* name : {"Asia/Calcutta", "Old/Name"}) {
    const absl::TimeZone zone = FindTimeZone(name).value_or(absl::UTCTimeZone());
    EXPECT_EQ(zone.At(LocalTimeOf("2030-01-01 00:00Z")).offset, 19800) << name;
  }
  EXPECT_FALSE(FindTimeZone("Europe/Kiev").ok());
  std::filesystem::remove_all(zones);
}

}  // namespace
}  // namespace troupe
