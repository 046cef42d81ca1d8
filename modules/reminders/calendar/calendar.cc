#include "troupe/reminders/calendar/calendar.h"

#include <algorithm>
#include <vector>

namespace troupe {
namespace {

// If the clock goes back further, it was plainly wrong, and so were the times that have run by it.
// Vixie cron has the same limit.
constexpr absl::Duration kSmallCorrectionMax = absl::Hours(3);

using LocalTime = absl::TimeZone::TimeInfo;

absl::CivilMinute LocalMinuteOf(const CalendarTime& time) {
  return absl::ToCivilMinute(time.at + absl::Seconds(time.utc_offset_s), absl::UTCTimeZone());
}

// The times of an expression in some range of local times, on a clock that never changes.
struct CivilRange {
  absl::CivilMinute begin;
  absl::CivilMinute end;

  Calendar::Stepped First(const CronExpression& cron, uint64_t count = UINT64_MAX) const {
    const absl::TimeZone utc = absl::UTCTimeZone();
    return Calendar(cron, utc).Step({absl::FromCivil(begin - 1, utc)},
                                    absl::FromCivil(end - 1, utc), count);
  }
  uint64_t Count(const CronExpression& cron) const { return First(cron).steps; }
};

absl::CivilMinute CorrespondingMinute(const CronExpression& from, const CronExpression& to,
                                      absl::CivilMinute served) {
  const absl::CivilHour hour(served);
  const absl::CivilDay day(served), monday = absl::PrevWeekday(day + 1, absl::Weekday::monday);
  const absl::CivilMonth month(served);
  const absl::CivilYear year(served);
  std::vector<CivilRange> units = {{hour, hour + 1}, {day, day + 1}};
  // A week can reach into another month, so it is no unit for monthly times.
  const CivilRange week{monday, monday + 7};
  if (week.Count(from) == CivilRange{monday + 7, monday + 14}.Count(from)) units.push_back(week);
  units.insert(units.end(), {{month, month + 1}, {year, year + 1}});
  for (const CivilRange& unit : units) {
    const uint64_t done = CivilRange{unit.begin, served + 1}.Count(from);
    if (done > 0 && unit.Count(from) == unit.Count(to))
      return LocalMinuteOf(unit.First(to, done).due);
  }
  return served;
}

}  // namespace

CalendarTime Calendar::Corresponding(const Calendar& old, absl::Time served) const {
  const CalendarTime last = old.InZone(served);
  const absl::CivilMinute minute = CorrespondingMinute(old.cron_, cron_, LocalMinuteOf(last));
  // An expression that has every hour keeps its rhythm, whatever the new zone's clocks show.
  if (cron_.has_every_hour()) return InZone(served + absl::Minutes(minute - LocalMinuteOf(last)));
  return InZone(absl::FromCivil(minute, zone_));
}

CalendarTime Calendar::Next(const CalendarTime& due) const {
  return InZone(cron_.has_every_hour() ? NextByTheClock(due.at) : NextOfEachLocalTime(due));
}

absl::Time Calendar::NextByTheClock(absl::Time after) const {
  absl::CivilMinute minute = absl::ToCivilMinute(after, zone_);
  // If the clocks are about to go back, earlier local times are still to come.
  if (const LocalTime now = zone_.At(minute); now.kind == LocalTime::REPEATED)
    minute -= absl::ToInt64Minutes(now.post - now.pre);
  absl::Time repeated = absl::InfiniteFuture();  // The earliest match after the clocks go back.
  for (;;) {
    minute = cron_.Next(minute);
    const LocalTime local = zone_.At(minute);
    if (local.kind == LocalTime::SKIPPED) continue;
    if (local.pre > after) return std::min(local.pre, repeated);
    if (local.post > after) repeated = std::min(local.post, repeated);
  }
}

absl::Time Calendar::NextOfEachLocalTime(const CalendarTime& after) const {
  absl::CivilMinute minute = std::max(LocalMinuteOf(after), absl::ToCivilMinute(after.at, zone_));
  for (;;) {
    minute = cron_.Next(minute);
    const LocalTime local = zone_.At(minute);
    const absl::Time time = local.kind == LocalTime::SKIPPED ? local.trans : local.pre;
    if (time > after.at) return time;
  }
}

// Takes no step if the clocks change during the rest of that day.
Calendar::Stepped Calendar::LastOfItsDay(const CalendarTime& due) const {
  const absl::CivilMinute minute = LocalMinuteOf(due);
  const absl::CivilMinute last = cron_.LastOn(absl::CivilDay(minute));
  const LocalTime local = zone_.At(last);
  // A skipped time can be due in the next day, which may not match.
  const bool day_matches = cron_.Next(minute - 1) == minute;
  if (!day_matches || local.kind != LocalTime::UNIQUE ||
      local.pre - due.at != absl::Minutes(last - minute)) {
    return {due};
  }
  return {{local.pre, due.utc_offset_s}, cron_.CountLaterThatDay(minute)};
}

Calendar::Stepped Calendar::Step(const CalendarTime& due, absl::Time until,
                                 uint64_t steps_max) const {
  Stepped reached{due};
  while (reached.steps < steps_max) {
    const CalendarTime next = Next(reached.due);
    if (next.at > until) break;
    reached = {next, reached.steps + 1};
    const Stepped last = LastOfItsDay(next);
    if (last.due.at <= until && last.steps <= steps_max - reached.steps)
      reached = {last.due, reached.steps + last.steps};
  }
  return reached;
}

CalendarTime Calendar::AfterCorrection(absl::Time now, absl::Time served) const {
  if (cron_.has_every_hour() || served > now + kSmallCorrectionMax) return FirstAfter(now);
  return FirstAfter(std::max(now, served));
}

}  // namespace troupe
