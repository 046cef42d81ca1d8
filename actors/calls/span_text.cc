// FormatSpan() and ParseSpan() of value_form.h. Calls with JSON pass them, so they are not in the
// folder of that header, which is compiled for size.
//
// Abseil takes about a microsecond to read or write a time, or as long as a dozen other values of a
// JSON text take together. So the texts are written here, and the usual ones are also read here:
// times in UTC with years of four digits, and durations in seconds that are not negative.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "troupe/actors/schemas/value_form.h"

namespace troupe {
namespace {

constexpr absl::Duration kEndlessSpan = absl::InfiniteDuration();

// A usual time begins like this, with any digits. A fraction may follow, and a Z ends it.
constexpr std::string_view kTimePattern = "0000-00-00T00:00:00";
constexpr size_t kFractionDigits = 9;

unsigned NumberOfDigits(std::string_view digits) {
  unsigned number = 0;
  for (const char digit : digits) number = 10 * number + (digit - '0');
  return number;
}

void PutDigits(char* out, size_t count, uint64_t number) {
  for (; count > 0; number /= 10) out[--count] = static_cast<char>('0' + number % 10);
}

// Takes nothing, or a point and its digits.
std::optional<uint32_t> NanosecondsIn(std::string_view fraction) {
  if (fraction.empty()) return 0;
  const std::string_view digits = fraction.substr(1);
  if (fraction[0] != '.' || digits.empty() || digits.size() > kFractionDigits) return std::nullopt;
  for (const char digit : digits) {
    if (!absl::ascii_isdigit(digit)) return std::nullopt;
  }
  uint32_t nanoseconds = NumberOfDigits(digits);
  for (size_t i = digits.size(); i < kFractionDigits; ++i) nanoseconds *= 10;
  return nanoseconds;
}

std::optional<absl::Duration> ParseUsualTime(std::string_view text) {
  if (text.size() <= kTimePattern.size() || text.back() != 'Z') return std::nullopt;
  for (size_t i = 0; i < kTimePattern.size(); ++i) {
    if ((absl::ascii_isdigit(text[i]) ? '0' : text[i]) != kTimePattern[i]) return std::nullopt;
  }
  const auto two_at = [text](size_t at) { return NumberOfDigits(text.substr(at, 2)); };
  const std::chrono::year year(static_cast<int>(NumberOfDigits(text.substr(0, 4))));
  const auto date = year / std::chrono::month(two_at(5)) / std::chrono::day(two_at(8));
  const int64_t hour = two_at(11), minute = two_at(14), second = two_at(17);
  const auto nanoseconds =
      NanosecondsIn(text.substr(kTimePattern.size(), text.size() - kTimePattern.size() - 1));
  if (!date.ok() || hour > 23 || minute > 59 || second > 59 || !nanoseconds) return std::nullopt;
  const int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  return absl::Seconds(((days * 24 + hour) * 60 + minute) * 60 + second) +
         absl::Nanoseconds(*nanoseconds);
}

std::optional<absl::Duration> ParseUsualDuration(std::string_view text) {
  constexpr size_t kSecondsDigitsMax = 9;  // So many fit into `unsigned`.
  if (!text.ends_with('s')) return std::nullopt;
  text.remove_suffix(1);
  const size_t digits = std::ranges::find_if_not(text, absl::ascii_isdigit) - text.begin();
  const auto nanoseconds = NanosecondsIn(text.substr(digits));
  if (digits == 0 || digits > kSecondsDigitsMax || !nanoseconds) return std::nullopt;
  return absl::Seconds(NumberOfDigits(text.substr(0, digits))) + absl::Nanoseconds(*nanoseconds);
}

// Appends nothing, or a point and 3, 6 or 9 digits, because some parsers take no other numbers.
void AppendFraction(int64_t nanoseconds, std::string& out) {
  if (nanoseconds == 0) return;
  char text[1 + kFractionDigits] = {'.'};
  PutDigits(text + 1, kFractionDigits, nanoseconds);
  std::string_view shown(text, sizeof text);
  while (shown.ends_with("000")) shown.remove_suffix(3);
  out += shown;
}

// The year has at least four characters, of which a minus sign is one.
void AppendDateAndTime(int64_t unix_seconds, std::string& out) {
  // std::chrono has only 65,535 years, but the calendar repeats after 400.
  constexpr int64_t kDaySeconds = 24 * 60 * 60, kEraYears = 400;
  constexpr int64_t kEraSeconds = 146'097 * kDaySeconds;
  const bool borrows = unix_seconds % kEraSeconds < 0;
  const int64_t era = unix_seconds / kEraSeconds - (borrows ? 1 : 0);
  const int64_t second = unix_seconds % kEraSeconds + (borrows ? kEraSeconds : 0);
  const std::chrono::sys_days day{std::chrono::days(second / kDaySeconds)};
  const std::chrono::year_month_day date(day);
  const int64_t number = era * kEraYears + static_cast<int>(date.year());
  const absl::AlphaNum year(std::abs(number));
  if (number < 0) out += '-';
  const size_t width = number < 0 ? 3 : 4;
  if (year.size() < width) out.append(width - year.size(), '0');
  char rest[] = "-00-00T00:00:00";
  PutDigits(rest + 1, 2, static_cast<unsigned>(date.month()));
  PutDigits(rest + 4, 2, static_cast<unsigned>(date.day()));
  PutDigits(rest + 7, 2, second % kDaySeconds / 3600);
  PutDigits(rest + 10, 2, second / 60 % 60);
  PutDigits(rest + 13, 2, second % 60);
  out.append(year.data(), year.size()).append(rest, sizeof rest - 1);
}

}  // namespace

std::string FormatSpan(ValueForm form, absl::Duration span) {
  if (absl::AbsDuration(span) == kEndlessSpan)
    return span == kEndlessSpan ? "Infinity" : "-Infinity";
  const bool is_time = form == ValueForm::kTime;
  const absl::Time time = absl::UnixEpoch() + (is_time ? span : absl::AbsDuration(span));
  const int64_t seconds = absl::ToUnixSeconds(time);
  std::string out;
  if (is_time) {
    out.reserve(kTimePattern.size() + kFractionDigits + 2);
    AppendDateAndTime(seconds, out);
  } else {
    absl::StrAppend(&out, span < absl::ZeroDuration() ? "-" : "", seconds);
  }
  AppendFraction(absl::ToInt64Nanoseconds(time - absl::FromUnixSeconds(seconds)), out);
  out += is_time ? 'Z' : 's';
  return out;
}

std::optional<absl::Duration> ParseSpan(ValueForm form, std::string_view text) {
  const auto usual = form == ValueForm::kTime ? ParseUsualTime(text) : ParseUsualDuration(text);
  if (usual) return usual;
  if (text == "Infinity" || text == "-Infinity")
    return text[0] == '-' ? -kEndlessSpan : kEndlessSpan;
  const std::string copy(text);
  // Abseil would stop at a zero byte, and skip spaces.
  for (const char c : copy) {
    if (!absl::ascii_isgraph(c)) return std::nullopt;
  }
  absl::Duration span;
  if (form == ValueForm::kTime) {
    // Abseil would take the "30" of "30-01-31" for the year 30.
    absl::Time time;
    if (copy.find('-', 1) < 4 || !absl::ParseTime(absl::RFC3339_full, copy, &time, nullptr))
      return std::nullopt;
    span = time - absl::UnixEpoch();
  } else if (!absl::ParseDuration(copy, &span)) {
    return std::nullopt;
  }
  if (absl::AbsDuration(span) == kEndlessSpan) return std::nullopt;  // It has overflowed.
  return absl::Floor(span, absl::Nanoseconds(1));
}

}  // namespace troupe
