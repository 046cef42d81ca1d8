#include "troupe/reminders/calendar/calendar.h"

#include <algorithm>

namespace troupe {
namespace {

// If the clock goes back further, it was plainly wrong, and so were the times that have run by it.
// Vixie cron has the same limit.
constexpr absl::Duration kSmallCorrectionMax = absl::Hours(3);

using LocalTime = absl::TimeZone::TimeInfo;

absl::CivilMinute LocalMinuteOf(const CalendarTime& time) {
  return absl::ToCivilMinute(time.at + absl::Seconds(time.utc_offset_s), absl::UTCTimeZone());
}

}  // namespace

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
