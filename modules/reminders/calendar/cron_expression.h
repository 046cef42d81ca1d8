// CronExpression: the minutes of the calendar that an expression such as "30 9 * * MON-FRI" names.
// It knows no time zones. Calendar (calendar.h) adds them.
//
// A plain value. Source: crontab(5) of Vixie cron. "?" and "L" are from Quartz.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/civil_time.h"

namespace troupe {

// Leaves room to list all 60 minutes. The text is stored with its reminder.
inline constexpr size_t kCronBytesMax = 256;

class CronExpression {
 public:
  // Errors: InvalidArgument, which names the wrong part and what would be right. An expression with
  // a date that never comes, such as February 30, is an error, too.
  static absl::StatusOr<CronExpression> Parse(const std::string& text);

  // Returns the first match that is later than `after`.
  absl::CivilMinute Next(absl::CivilMinute after) const;
  bool has_every_hour() const;

  // These two are for a day that matches. They allow to count its matches without visiting them.
  absl::CivilMinute LastOn(absl::CivilDay day) const;
  uint64_t CountLaterThatDay(absl::CivilMinute after) const;

  friend bool operator==(const CronExpression&, const CronExpression&) = default;

 private:
  CronExpression() = default;
  bool Matches(absl::CivilDay day) const;

  // Bit N is set if the field has the value N.
  uint64_t minutes_ = 0;
  uint64_t hours_ = 0;
  uint64_t days_ = 0;  // Bit 0 stands for the last day of the month.
  uint64_t months_ = 0;
  uint64_t weekdays_ = 0;    // Sunday is 0.
  bool either_day_ = false;  // A day needs to be in only one of `days_` and `weekdays_`.
};

}  // namespace troupe
