#include "troupe/reminders/calendar/cron_expression.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

struct CronField {
  const char* name;
  int min;
  int max;
  const char* expected;
  const char* names = "";  // Three letters for each value, from `min` on.
};

constexpr CronField kCronMinute{"minute", 0, 59, "0 to 59"};
constexpr CronField kCronHour{"hour", 0, 23, "0 to 23"};
constexpr CronField kCronDay{"day of the month", 1, 31, "1 to 31, or L for the last"};
constexpr CronField kCronMonth{"month", 1, 12, "1 to 12, or JAN to DEC",
                               "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC"};
constexpr CronField kCronWeekday{"day of the week", 0, 6, "0 (Sunday) to 7 (Sunday), or SUN to SAT",
                                 "SUNMONTUEWEDTHUFRISAT"};
constexpr int kSecondSunday = 7;
constexpr int kLastDayBit = 0;

constexpr std::pair<const char*, const char*> kCronShortForms[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
    {"@weekly", "0 0 * * 0"},  {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"}};

uint64_t Bit(int number) { return uint64_t{1} << number; }
uint64_t BitsFrom(uint64_t bits, int first) { return bits >> first << first; }

std::optional<int> CronNumber(const std::string& text) {
  int number = 0;
  if (!std::ranges::all_of(text, absl::ascii_isdigit) || !absl::SimpleAtoi(text, &number))
    return std::nullopt;
  return number;
}

absl::StatusOr<int> ParseCronValue(const std::string& text, const CronField& field) {
  const int max = &field == &kCronWeekday ? kSecondSunday : field.max;
  if (const auto number = CronNumber(text); number && *number >= field.min && *number <= max)
    return *number;
  for (int i = 0; field.names[3 * i] != '\0'; ++i) {
    if (absl::EqualsIgnoreCase(text, {field.names + 3 * i, 3})) return field.min + i;
  }
  return absl::InvalidArgumentError(absl::StrCat("the ", field.name, " is \"", absl::CEscape(text),
                                                 "\", expected ", field.expected));
}

// Reads "*", "5" or "1-5". With a step, a single value means the range from there to the end.
absl::StatusOr<std::pair<int, int>> ParseCronRange(const std::string& text, const CronField& field,
                                                   const std::optional<int>& step) {
  if (text == "*") return std::pair(field.min, field.max);
  const std::vector<std::string> ends = absl::StrSplit(text, absl::MaxSplits('-', 1));
  const auto first = ParseCronValue(ends.front(), field);
  if (!first.ok()) return first.status();
  if (ends.size() == 1) return std::pair(*first, step ? std::max(*first, field.max) : *first);
  const auto last = ParseCronValue(ends.back(), field);
  if (!last.ok()) return last.status();
  if (*first <= *last) return std::pair(*first, *last);
  if (&field == &kCronWeekday && *last == 0) return std::pair(*first, kSecondSunday);  // SAT-SUN
  return absl::InvalidArgumentError(
      absl::StrCat("the range ", text, " of the ", field.name, " runs backwards: write ", *first,
                   "-", std::max(*first, field.max), ",", field.min, "-", *last));
}

// Returns a bit for each value that a list such as "1,5-10,*/15" names.
absl::StatusOr<uint64_t> ParseCronField(const std::string& text, const CronField& field) {
  uint64_t bits = 0;
  for (const auto item : absl::StrSplit(text, ',')) {
    if (&field == &kCronDay && absl::EqualsIgnoreCase(item, "L")) {
      bits |= Bit(kLastDayBit);
      continue;
    }
    const std::vector<std::string> parts = absl::StrSplit(item, absl::MaxSplits('/', 1));
    std::optional<int> step;
    if (parts.size() == 2) {
      // "*/90" is refused, because it would not mean every 90 minutes.
      step = CronNumber(parts[1]).value_or(0);
      const int values = field.max - field.min + 1;
      if (*step < 1 || *step > values) {
        return absl::InvalidArgumentError(
            absl::StrCat("the step of the ", field.name, " is \"", absl::CEscape(parts[1]),
                         "\", expected 1 to ", values, "; for other periods, use `every`"));
      }
    }
    const auto range = ParseCronRange(parts[0], field, step);
    if (!range.ok()) return range.status();
    for (int value = range->first; value <= range->second; value += step.value_or(1))
      bits |= Bit(&field == &kCronWeekday ? value % 7 : value);
  }
  return bits;
}

absl::StatusOr<std::vector<std::string>> SplitCronFields(const std::string& text) {
  if (text.size() > kCronBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("it has ", text.size(), " bytes, expected at most ", kCronBytesMax));
  }
  std::vector<std::string> fields = absl::StrSplit(text, absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (!fields.empty() && fields[0].starts_with('@')) {
    for (const auto& [name, meaning] : kCronShortForms) {
      if (fields.size() == 1 && absl::EqualsIgnoreCase(fields[0], name))
        return SplitCronFields(meaning);
    }
    return absl::InvalidArgumentError(
        "expected @hourly, @daily, @weekly, @monthly or @yearly; for a period, use `every`");
  }
  if (fields.size() != 5) {
    return absl::InvalidArgumentError(absl::StrCat(
        "expected 5 fields (minute, hour, day of the month, month, day of the week), got ",
        fields.size()));
  }
  for (std::string* day : {&fields[2], &fields[4]}) {
    if (*day == "?") *day = "*";
  }
  return fields;
}

bool HasSomeDate(uint64_t days, uint64_t months) {
  const absl::CivilYear leap_year(2000);
  for (int month = 1; month <= 12; ++month) {
    const int length = (absl::CivilDay(leap_year.year(), month + 1, 1) - 1).day();
    if ((months & Bit(month)) != 0 && std::countr_zero(days) <= length) return true;
  }
  return false;
}

}  // namespace

absl::StatusOr<CronExpression> CronExpression::Parse(const std::string& text) {
  const auto fields = SplitCronFields(text);
  if (!fields.ok()) return fields.status();
  CronExpression out;
  const std::pair<const CronField*, uint64_t*> targets[] = {{&kCronMinute, &out.minutes_},
                                                            {&kCronHour, &out.hours_},
                                                            {&kCronDay, &out.days_},
                                                            {&kCronMonth, &out.months_},
                                                            {&kCronWeekday, &out.weekdays_}};
  for (size_t i = 0; i < fields->size(); ++i) {
    const auto bits = ParseCronField((*fields)[i], *targets[i].first);
    if (!bits.ok()) return bits.status();
    *targets[i].second = *bits;
  }
  out.either_day_ = !(*fields)[2].starts_with('*') && !(*fields)[4].starts_with('*');
  // This also makes sure that Next() ends, because each date falls on each weekday in some year.
  if (!HasSomeDate(out.days_, out.months_)) {
    return absl::InvalidArgumentError(absl::StrCat("the month ", (*fields)[3], " never has a day ",
                                                   (*fields)[2],
                                                   "; for the last day of a month, write L"));
  }
  return out;
}

bool CronExpression::Matches(absl::CivilDay day) const {
  if ((months_ & Bit(day.month())) == 0) return false;
  const bool by_date =
      (days_ & Bit(day.day())) != 0 || ((days_ & Bit(kLastDayBit)) != 0 && (day + 1).day() == 1);
  const int weekday = (static_cast<int>(absl::GetWeekday(day)) + 1) % 7;  // Abseil's Monday is 0.
  const bool by_weekday = (weekdays_ & Bit(weekday)) != 0;
  return either_day_ ? by_date || by_weekday : by_date && by_weekday;
}

absl::CivilMinute CronExpression::Next(absl::CivilMinute after) const {
  absl::CivilDay day(after);
  const auto at = [&day](int hour, uint64_t minutes) {
    return absl::CivilMinute(day) + hour * 60 + std::countr_zero(minutes);
  };
  if (Matches(day)) {
    const uint64_t minutes = BitsFrom(minutes_, after.minute() + 1);
    if ((hours_ & Bit(after.hour())) != 0 && minutes != 0) return at(after.hour(), minutes);
    const uint64_t hours = BitsFrom(hours_, after.hour() + 1);
    if (hours != 0) return at(std::countr_zero(hours), minutes_);
  }
  ++day;
  while (!Matches(day)) ++day;
  return at(std::countr_zero(hours_), minutes_);
}

bool CronExpression::has_every_hour() const { return std::popcount(hours_) == 24; }

absl::CivilMinute CronExpression::LastOn(absl::CivilDay day) const {
  const auto highest = [](uint64_t bits) { return 63 - std::countl_zero(bits); };
  return absl::CivilMinute(day) + highest(hours_) * 60 + highest(minutes_);
}

uint64_t CronExpression::CountLaterThatDay(absl::CivilMinute after) const {
  int count = std::popcount(BitsFrom(hours_, after.hour() + 1)) * std::popcount(minutes_);
  if ((hours_ & Bit(after.hour())) != 0)
    count += std::popcount(BitsFrom(minutes_, after.minute() + 1));
  return static_cast<uint64_t>(count);
}

}  // namespace troupe
