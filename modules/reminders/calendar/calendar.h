// Calendar: the times at which a cron expression is due in a time zone.
//
// When the zone's clocks change, as for daylight saving time:
// - An expression that has every hour follows the clock. It is not due at a local time that is
//   skipped, and is due twice at one that is repeated. So "*/15 * * * *" keeps its rhythm.
// - Any other expression is due once for each local time. If that time is skipped, it is due at the
//   moment of the change. If it is repeated, it is due the first time.
//
// A plain value. Does no I/O and reads no clock.
#pragma once

#include <cstdint>

#include "absl/time/time.h"
#include "troupe/reminders/calendar/cron_expression.h"

namespace troupe {

// A due time, and the zone's offset then. Together they tell for which local time it was
// calculated, also on a node that has other rules for the zone.
struct CalendarTime {
  absl::Time at = absl::UnixEpoch();
  int32_t utc_offset_s = 0;

  friend bool operator==(const CalendarTime&, const CalendarTime&) = default;
};

class Calendar {
 public:
  Calendar(const CronExpression& cron, absl::TimeZone zone) : cron_(cron), zone_(zone) {}

  // Returns the first due time that is later than `time`.
  CalendarTime FirstAfter(absl::Time time) const { return Next(InZone(time)); }
  // Returns the due time that follows `due`. If `due` was calculated with other rules for the zone,
  // the difference counts as a change of the clocks. So a daily time does not come twice in a day.
  CalendarTime Next(const CalendarTime& due) const;

  // Calls Next() up to `steps_max` times, as long as the result is not later than `until`. Its cost
  // depends on the number of days, and not on the number of steps.
  struct Stepped {
    CalendarTime due;
    uint64_t steps = 0;
  };
  Stepped Step(const CalendarTime& due, absl::Time until, uint64_t steps_max = UINT64_MAX) const;

  // Returns the next due time after the cluster's clock was set back to `now`. `served` is the last
  // due time that has run. A small correction counts as a change of the zone's clocks.
  CalendarTime AfterCorrection(absl::Time now, absl::Time served) const;

  // This calendar replaces `old`, whose last run was due at `served`. Returns the time of this
  // calendar that counts as served by that run, so that Next() neither repeats nor skips one.
  //
  // If both are due equally often in the hour, day, week, month or year of that run, the nth time
  // in that unit stands for the nth. Otherwise the result is the same local time.
  CalendarTime Corresponding(const Calendar& old, absl::Time served) const;

 private:
  CalendarTime InZone(absl::Time time) const { return {time, zone_.At(time).offset}; }
  absl::Time NextByTheClock(absl::Time after) const;
  absl::Time NextOfEachLocalTime(const CalendarTime& after) const;
  Stepped LastOfItsDay(const CalendarTime& due) const;

  CronExpression cron_;
  absl::TimeZone zone_;
};

}  // namespace troupe
