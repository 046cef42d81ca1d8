// Tests of ReminderTable: when reminders are due, and what happens to due times that were missed.
#include "troupe/reminders/table/reminder_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "actors/start_time.h"
#include "local_times.h"
#include "troupe/reminders/reminders.h"

namespace troupe {
namespace {

constexpr absl::Duration kMinute = absl::Minutes(1);

ReminderTable With(CatchUp catch_up, absl::Duration every = kMinute) {
  ReminderTable table;
  EXPECT_TRUE(table.Set({"bell", kStart, every, catch_up, 0, 7}).ok());
  return table;
}

TEST(ReminderTable, IsDueAtItsTimeAndThenInItsRhythm) {
  auto table = With(CatchUp::kOnce);
  EXPECT_FALSE(table.Due(kStart - absl::Nanoseconds(1)));
  for (int i = 0; i < 3; ++i) {
    const absl::Time due = kStart + i * kMinute;
    EXPECT_EQ(table.NextWake().at, due);
    auto firing = table.Due(due + absl::Seconds(59));  // Late, but by less than a period.
    ASSERT_TRUE(firing);
    EXPECT_EQ(firing->told.due, due);
    EXPECT_EQ(firing->told.missed, 0u);
    table.Advance(*firing);
  }
}

TEST(ReminderTable, WithoutAPeriodIsDueOnceHoweverLate) {
  for (CatchUp catch_up : {CatchUp::kSkip, CatchUp::kOnce, CatchUp::kAll}) {
    auto table = With(catch_up, absl::ZeroDuration());
    EXPECT_FALSE(table.SkipMissed(kStart + absl::Hours(24)));
    auto firing = table.Due(kStart + absl::Hours(24));
    ASSERT_TRUE(firing);
    EXPECT_EQ(firing->told.due, kStart);
    table.Advance(*firing);
    EXPECT_EQ(table.NextWake().at, absl::InfiniteFuture());
  }
}

struct Missed {
  CatchUp catch_up;
  uint64_t served;      // For how many of the five missed due times the reminder runs.
  uint64_t told_first;  // How many missed due times the reminder's next run is told of.
  int first;            // The due time of the next run, in minutes.
};

class MissedReminder : public ::testing::TestWithParam<Missed> {};

TEST_P(MissedReminder, IsMadeUpForAsItSays) {
  auto table = With(GetParam().catch_up);
  const absl::Time now = kStart + 4 * kMinute + absl::Seconds(30);
  table.SkipMissed(now);
  uint64_t served = 0;
  std::optional<ReminderTable::Firing> first;
  while (auto firing = table.Due(now)) {
    if (++served == 1) first = firing;
    table.Advance(*firing);
  }
  EXPECT_EQ(served, GetParam().served);
  EXPECT_EQ(table.NextWake().at, kStart + 5 * kMinute);
  if (!first) first = table.Due(table.NextWake().at);
  EXPECT_EQ(first->told.missed, GetParam().told_first);
  EXPECT_EQ(first->told.due, kStart + GetParam().first * kMinute);
}

INSTANTIATE_TEST_SUITE_P(Each, MissedReminder,
                         ::testing::Values(Missed{CatchUp::kSkip, 0, 5, 5},
                                           Missed{CatchUp::kOnce, 1, 4, 4},
                                           Missed{CatchUp::kAll, 5, 0, 0}));

TEST(ReminderTable, MakesUpForNoMoreThanItsBound) {
  auto table = With(CatchUp::kAll, absl::Seconds(1));
  const absl::Time now = kStart + absl::Hours(24);
  uint64_t served = 0, missed = 0;
  while (auto firing = table.Due(now)) {
    missed += firing->told.missed;
    table.Advance(*firing);
    ++served;
  }
  EXPECT_EQ(served, kCatchUpMax);
  EXPECT_EQ(served + missed, 24u * 3600 + 1);
}

TEST(ReminderTable, DoesNotAdvanceOneThatItsTurnSetAgain) {
  auto table = With(CatchUp::kOnce);
  const auto firing = table.Due(kStart);
  ASSERT_TRUE(table.Set({"bell", kStart + absl::Hours(1), kMinute, CatchUp::kOnce, 0, 8}).ok());
  table.Advance(*firing);
  EXPECT_EQ(table.NextWake().at, kStart + absl::Hours(1));
  EXPECT_TRUE(table.Cancel("bell"));
  table.Advance(*firing);
  EXPECT_EQ(table.NextWake().at, absl::InfiniteFuture());
  EXPECT_FALSE(table.Cancel("bell"));
}

TEST(ReminderTable, FindsItsReminders) {
  auto table = With(CatchUp::kAll);
  EXPECT_EQ(table.Find("bell")->every, kMinute);
  EXPECT_EQ(table.Find("other"), nullptr);
  EXPECT_EQ(ReminderTable().Find("bell"), nullptr);
}

TEST(ReminderTable, ServesTheEarliestFirst) {
  ReminderTable table;
  ASSERT_TRUE(table.Set({"a", kStart + kMinute}).ok());
  ASSERT_TRUE(table.Set({"b", kStart}).ok());
  EXPECT_EQ(table.Due(kStart + absl::Hours(1))->told.name, "b");
}

TEST(ReminderTable, SnapshotsDoNotChange) {
  auto table = With(CatchUp::kOnce);
  const auto before = table.snapshot();
  ASSERT_TRUE(table.Set({"other", kStart}).ok());
  EXPECT_EQ(before->size(), 1u);
  EXPECT_EQ(ReminderTable(before).NextWake().at, kStart);
  EXPECT_EQ(table.snapshot()->size(), 2u);
}

TEST(ReminderTable, RefusesWhatIsOverItsBounds) {
  ReminderTable table;
  EXPECT_FALSE(table.Set({"", kStart}).ok());
  EXPECT_FALSE(table.Set({std::string(kReminderNameBytesMax + 1, 'x'), kStart}).ok());
  EXPECT_FALSE(table.Set({"x", kStart, absl::Milliseconds(999)}).ok());
  EXPECT_FALSE(table.Set({"x", kStart, absl::Seconds(-1)}).ok());
  EXPECT_FALSE(table.Set({"x", absl::InfiniteFuture()}).ok());
  EXPECT_FALSE(table.Set({"x", absl::InfinitePast()}).ok());
  for (size_t i = 0; i < kRemindersMax; ++i) {
    EXPECT_TRUE(table.Set({std::to_string(i), kStart}).ok());
  }
  EXPECT_FALSE(table.Set({"x", kStart}).ok());
  EXPECT_TRUE(table.Set({"0", kStart + kMinute}).ok());
}

// ---- Clocks that were ahead

TEST(ReminderTable, ReckonsAgainWhatAClockThatWasAheadHasSet) {
  const absl::Time now = kStart, ahead = now + absl::Hours(2);
  struct Case {
    const char* what;
    Reminder reminder;
    absl::Time due;
  };
  const Case cases[] = {
      {"served in its rhythm",
       {"n", ahead + absl::Seconds(40), kMinute, CatchUp::kOnce, 0, 1, ahead - absl::Seconds(20)},
       now + absl::Seconds(40)},
      {"exactly a number of periods away",
       {"n", ahead, kMinute, CatchUp::kOnce, 0, 1, ahead - kMinute},
       now + kMinute},
      {"once, after a while",
       {"n", ahead + absl::Seconds(40), absl::ZeroDuration(), CatchUp::kOnce, 0, 1, ahead},
       now + absl::Seconds(40)},
      {"first after more than its period",
       {"n", ahead + absl::Hours(1), kMinute, CatchUp::kOnce, 0, 1, ahead},
       now + absl::Hours(1)},
      {"at a time that was given",
       {"n", ahead + absl::Hours(1), kMinute, CatchUp::kOnce, 0, 1},
       ahead + absl::Hours(1)},
      {"by a clock that was ahead by less than clocks may be apart",
       {"n", now + absl::Seconds(69), kMinute, CatchUp::kOnce, 0, 1, now + absl::Seconds(9)},
       now + absl::Seconds(69)},
  };
  for (const auto& c : cases) {
    ReminderTable table;
    ASSERT_TRUE(table.Set(c.reminder).ok()) << c.what;
    const bool turns = c.due != c.reminder.due;
    EXPECT_EQ(table.NextWake().Due(now), turns ? now : c.due) << c.what;
    EXPECT_EQ(table.TurnBack(now, 7), turns) << c.what;
    EXPECT_EQ(table.NextWake().Due(now), c.due) << c.what;
    EXPECT_EQ(table.Find("n")->set_by, turns ? 7u : 1u) << c.what;
    EXPECT_FALSE(table.TurnBack(now, 8)) << c.what;
  }
}

// Simulated clocks return fractions of a nanosecond. Messages to the other replicas cannot contain
// such fractions, so the table must not keep them.
TEST(ReminderTable, ReckonsAgainInWholeNanoseconds) {
  ReminderTable table;
  const absl::Time ahead = kStart + absl::Hours(2);
  ASSERT_TRUE(table.Set({"n", ahead, kMinute, CatchUp::kOnce, 0, 1, ahead - kMinute}).ok());
  ASSERT_TRUE(table.TurnBack(kStart + absl::Nanoseconds(1) / 4, 7));
  for (const absl::Time time : {table.Find("n")->due, table.Find("n")->reckoned}) {
    EXPECT_EQ(time, absl::FromUnixNanos(absl::ToUnixNanos(time)));
  }
}

TEST(ReminderTable, ComesBackFromItsRowToTheNanosecond) {
  const auto carry = [](const ReminderTable::List& list) {
    return *ReminderTable::Decode(
                ReminderTable(std::make_shared<const ReminderTable::List>(list)).Encode())
                .snapshot();
  };
  const ReminderTable::List reminders = {
      {"daily", absl::FromUnixNanos(1'800'000'000'000'000'123), absl::Hours(24), CatchUp::kSkip, 3,
       9},
      {"once", absl::FromUnixSeconds(2'000'000'000), absl::ZeroDuration(), CatchUp::kAll, 0, 10}};
  EXPECT_EQ(carry(reminders), reminders);
  EXPECT_THROW(carry(ReminderTable::List(kRemindersMax + 1)), kj::Exception);
}

ReminderTable WithCalendar(const std::string& cron, const std::string& now,
                           CatchUp catch_up = CatchUp::kOnce) {
  ReminderTable table;
  const Reminder reminder{.name = "bell",
                          .due = {},
                          .catch_up = catch_up,
                          .reckoned = LocalTimeOf(now),
                          .cron = cron,
                          .time_zone = "Europe/Berlin"};
  EXPECT_TRUE(table.SetByCalendar(reminder).ok());
  return table;
}

// Runs the reminder if it is due, and passes the table through its row.
std::optional<DueReminder> Serve(ReminderTable& table, const std::string& now) {
  table.TurnBack(LocalTimeOf(now), 9);
  table.SkipMissed(LocalTimeOf(now));
  const auto firing = table.Due(LocalTimeOf(now));
  if (firing) table.Advance(*firing);
  const ReminderTable stored = ReminderTable::Decode(table.Encode());
  EXPECT_EQ(*stored.snapshot(), *table.snapshot());
  table = stored;
  return firing ? std::optional(firing->told) : std::nullopt;
}

TEST(ReminderTable, CatchesUpWithACalendarAsWithAPeriod) {
  const std::string set = "2024-03-28 12:00Z", now = "2024-04-02 12:00Z";  // Thursday and Tuesday.
  auto once = WithCalendar("0 9 * * MON-FRI", set, CatchUp::kOnce);
  const DueReminder latest = Serve(once, now).value();
  EXPECT_EQ(latest.due, LocalTimeOf("2024-04-02 09:00+02:00"));
  EXPECT_EQ(latest.missed, 2u);
  EXPECT_FALSE(Serve(once, now));

  auto all = WithCalendar("0 9 * * MON-FRI", set, CatchUp::kAll);
  for (const char* due : {"03-29 09:00+01:00", "04-01 09:00+02:00", "04-02 09:00+02:00"})
    EXPECT_EQ(Serve(all, now).value().due, LocalTimeOf(std::string("2024-") + due));
  EXPECT_FALSE(Serve(all, now));

  auto skip = WithCalendar("0 9 * * MON-FRI", set, CatchUp::kSkip);
  EXPECT_FALSE(Serve(skip, now));
  EXPECT_EQ(Serve(skip, "2024-04-04 08:59+02:00").value().missed, 3u);  // Late, but not missed.
}

TEST(ReminderTable, RunsOnlyTheLatestOfAYearOfMissedMinutes) {
  auto table = WithCalendar("* * * * *", "2025-01-01 00:00Z", CatchUp::kAll);
  const DueReminder first = Serve(table, "2026-01-01 00:00Z").value();
  EXPECT_EQ(first.due, LocalTimeOf("2026-01-01 00:00Z") - (kCatchUpMax - 1) * kMinute);
  EXPECT_EQ(first.missed, 365 * 24 * 60 - kCatchUpMax);
}

// The node that has calculated the due time believed that Berlin stays on summer time.
TEST(ReminderTable, RunsADailyTimeOnceThoughNodesHaveOtherRulesForTheZone) {
  auto table = WithCalendar("0 9 * * *", "2025-01-01 00:00Z");
  Reminder reminder = *table.Find("bell");
  reminder.due = LocalTimeOf("2025-01-01 09:00+02:00");
  reminder.utc_offset_s = 7200;
  ASSERT_TRUE(table.Set(reminder).ok());
  EXPECT_TRUE(Serve(table, "2025-01-01 09:00+02:00"));
  EXPECT_EQ(table.NextWake().at, LocalTimeOf("2025-01-02 09:00+01:00"));
}

TEST(ReminderTable, KeepsTheLastKnownOffsetWhileTheZoneIsMissing) {
  auto table = WithCalendar("0 9 * * *", "2024-10-26 00:00Z");
  {
    const WithoutZoneDatabase without;
    EXPECT_TRUE(Serve(table, "2024-10-26 09:00+02:00"));
  }
  EXPECT_TRUE(Serve(table, "2024-10-27 09:00+02:00"));  // The clocks have changed unnoticed.
  EXPECT_EQ(table.NextWake().at, LocalTimeOf("2024-10-28 09:00+01:00"));
}

TEST(ReminderTable, RepeatsADailyTimeOnlyAfterALargeCorrectionOfTheClock) {
  auto table = WithCalendar("0 9 * * *", "2025-01-01 00:00Z");
  EXPECT_TRUE(Serve(table, "2025-01-01 09:00+01:00"));
  for (const char* now : {"2025-01-01 08:58+01:00", "2025-01-01 07:00+01:00"}) {
    EXPECT_FALSE(Serve(table, now));
    EXPECT_EQ(table.NextWake().at, LocalTimeOf("2025-01-02 09:00+01:00"));
  }
  EXPECT_FALSE(Serve(table, "2024-06-01 12:00Z"));
  EXPECT_EQ(table.NextWake().at, LocalTimeOf("2024-06-02 09:00+02:00"));
}

// A table whose reminder has just run for the time `served`.
ReminderTable AfterARun(const char* cron, const char* zone, const std::string& served) {
  ReminderTable table;
  const absl::Time at = LocalTimeOf(served);
  EXPECT_TRUE(table
                  .SetByCalendar({.name = "bell",
                                  .due = at,
                                  .reckoned = at - absl::Seconds(1),
                                  .cron = cron,
                                  .time_zone = zone})
                  .ok());
  table.Advance(table.Due(at).value());
  return table;
}

absl::Time Move(ReminderTable& table, const char* cron, const char* zone) {
  EXPECT_TRUE(
      table.Reschedule({.name = "bell", .due = kStart, .cron = cron, .time_zone = zone}).ok());
  return table.Find("bell")->due;
}

TEST(ChangedSchedule, OfACalendarSkipsNoRunAndDoublesNoneAlsoIfItIsTakenBack) {
  constexpr char kEast[] = "America/New_York", kWest[] = "America/Los_Angeles";
  struct Change {
    const char *cron, *zone, *served, *new_cron, *new_zone, *next;
  };
  const Change changes[] = {
      {"0 3 1 * *", "UTC", "2030-01-01 03:00Z", "0 2 1 * *", "UTC", "2030-02-01 02:00Z"},
      {"0 2 1 * *", "UTC", "2030-01-01 02:00Z", "0 3 1 * *", "UTC", "2030-02-01 03:00Z"},
      {"0 0 1 * *", "UTC", "2030-02-01 00:00Z", "0 0 28 * *", "UTC", "2030-03-28 00:00Z"},
      {"0 0 20 * *", "UTC", "2030-01-20 00:00Z", "0 0 1 * *", "UTC", "2030-02-01 00:00Z"},
      {"0 0 * * 1", "UTC", "2030-01-07 00:00Z", "0 0 * * 5", "UTC", "2030-01-18 00:00Z"},
      {"0 0 * * 1", "UTC", "2030-01-07 00:00Z", "0 6 * * *", "UTC", "2030-01-08 06:00Z"},
      {"0 9,17 * * *", "UTC", "2030-01-07 09:00Z", "0 10,18 * * *", "UTC", "2030-01-07 18:00Z"},
      {"0 23 * * *", "UTC", "2030-01-07 23:00Z", "0 1 * * *", "UTC", "2030-01-08 01:00Z"},
      {"0 * * * *", "UTC", "2030-01-07 09:00Z", "30 * * * *", "UTC", "2030-01-07 10:30Z"},
      {"0 0 * * *", kEast, "2030-01-07 00:00-05:00", "0 0 * * *", kWest, "2030-01-08 00:00-08:00"},
      {"0 0 * * *", kWest, "2030-01-07 00:00-08:00", "0 0 * * *", kEast, "2030-01-08 00:00-05:00"},
      {"0 * * * *", kEast, "2030-01-07 09:00Z", "0 * * * *", kWest, "2030-01-07 10:00Z"},
  };
  for (const Change& change : changes) {
    SCOPED_TRACE(std::string(change.cron) + " to " + change.new_cron + " in " + change.new_zone);
    ReminderTable table = AfterARun(change.cron, change.zone, change.served);
    const absl::Time unchanged = table.Find("bell")->due;
    EXPECT_EQ(Move(table, change.new_cron, change.new_zone), LocalTimeOf(change.next));
    table = ReminderTable::Decode(table.Encode());
    EXPECT_EQ(Move(table, change.cron, change.zone), unchanged);
  }
}

TEST(ChangedSchedule, OfAPeriodCountsFromTheLastRunButKeepsAChosenFirstTime) {
  ReminderTable table = With(CatchUp::kAll);
  ASSERT_TRUE(table.Reschedule({"bell", kStart + absl::Hours(1), 5 * kMinute}).ok());
  EXPECT_EQ(table.NextWake().at, kStart);
  table.Advance(table.Due(kStart).value());
  ASSERT_TRUE(table.Reschedule({"bell", kStart + absl::Hours(1), 2 * kMinute}).ok());
  EXPECT_EQ(table.NextWake().at, kStart + 2 * kMinute);
}

TEST(ChangedSchedule, CountsATurnThatBeganBeforeTheChangeOnce) {
  ReminderTable table = AfterARun("0 2 1 * *", "UTC", "2030-01-01 02:00Z");
  const ReminderTable::Firing february = table.Due(LocalTimeOf("2030-02-01 02:00Z")).value();
  Move(table, "0 3 1 * *", "UTC");
  for (int i = 0; i < 2; ++i) {
    table.Advance(february);
    EXPECT_EQ(table.NextWake().at, LocalTimeOf("2030-03-01 03:00Z"));
  }
}

}  // namespace
}  // namespace troupe
