// Spellings: reads numbers, times and truths as people and spreadsheets write them.
//
// Pure. A function returns nothing for a text that it cannot read, and never guesses: where
// countries differ, the caller names the convention.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"

namespace troupe {

enum class Convention : uint8_t {
  kAmerican,  // 1,234.5, and the month before the day.
  kEuropean,  // 1.234,5, and the day before the month.
};

inline bool HasOnlyDigits(absl::string_view text) {
  return std::ranges::all_of(text, absl::ascii_isdigit);
}

// Replaces the blanks, minus signs and apostrophes of typesetting by those of ASCII, and removes
// the blanks around the text.
inline std::string PlainSpelling(absl::string_view text) {
  if (std::ranges::all_of(text, absl::ascii_isascii))
    return std::string(absl::StripAsciiWhitespace(text));
  std::string plain = absl::StrReplaceAll(
      text, {{"\u00a0", " "}, {"\u202f", " "}, {"\u2009", " "}, {"\u2212", "-"}, {"\u2019", "'"}});
  absl::StripAsciiWhitespace(&plain);
  return plain;
}

struct SpelledNumber {
  static std::optional<SpelledNumber> Read(absl::string_view text, Convention convention);

  std::string ToJson() const {
    return absl::StrCat(is_negative ? "-" : "", WithoutLeadingZeros(whole),
                        fraction.empty() ? "" : ".", fraction,
                        exponent == 0 ? "" : absl::StrCat("e", exponent));
  }
  // True for a number such as 1.2E+11, whose last digits are not written.
  bool is_rounded() const { return exponent > std::ssize(fraction); }
  // Returns nothing if the number is rounded, or not whole. It uses no floating point.
  std::optional<std::string> ToInteger() const {
    const std::string digits = whole + fraction;
    const auto point = static_cast<size_t>(std::max<ptrdiff_t>(std::ssize(whole) + exponent, 0));
    if (is_rounded() || digits.find_first_not_of('0', point) != digits.npos) return std::nullopt;
    const std::string integer = WithoutLeadingZeros(digits.substr(0, point));
    return is_negative && integer != "0" ? "-" + integer : integer;
  }
  friend bool operator==(const SpelledNumber&, const SpelledNumber&) = default;

  bool is_negative = false;
  std::string whole, fraction;  // Digits.
  int exponent = 0;

 private:
  static std::string WithoutLeadingZeros(const std::string& digits) {
    const size_t first = digits.find_first_not_of('0');
    return first == digits.npos ? "0" : digits.substr(first);
  }
  // Accountants write -5 as (5) or 5-.
  static bool TakeMinus(absl::string_view& text) {
    if (absl::StartsWith(text, "(") && absl::ConsumeSuffix(&text, ")"))
      return absl::ConsumePrefix(&text, "(");
    return !absl::ConsumePrefix(&text, "+") &&
           (absl::ConsumePrefix(&text, "-") || absl::ConsumeSuffix(&text, "-"));
  }
  // The groups have three digits, or in India two, and all have the same separator.
  static std::optional<std::string> WithoutGroups(absl::string_view text, absl::string_view marks) {
    const size_t first = text.find_first_of(marks);
    if (first == text.npos) return std::string(text);
    const std::vector<absl::string_view> groups = absl::StrSplit(text, text[first]);
    const bool fits = first >= 1 && first <= 3 && text[0] != '0' && groups.back().size() == 3 &&
                      std::all_of(groups.begin() + 1, groups.end(), [](absl::string_view group) {
                        return group.size() == 2 || group.size() == 3;
                      });
    if (!fits) return std::nullopt;
    return absl::StrReplaceAll(text, {{text.substr(first, 1), ""}});
  }
};

inline std::optional<SpelledNumber> SpelledNumber::Read(absl::string_view text,
                                                        Convention convention) {
  const bool is_american = convention == Convention::kAmerican;
  SpelledNumber number;
  number.is_negative = TakeMinus(text);
  if (const size_t e = text.find_first_of("eE"); e != text.npos) {
    if (!absl::SimpleAtoi(text.substr(e + 1), &number.exponent)) return std::nullopt;
    text = text.substr(0, e);
  }
  if (const size_t mark = text.find(is_american ? '.' : ','); mark != text.npos) {
    number.fraction = std::string(text.substr(mark + 1));
    text = text.substr(0, mark);
  }
  const std::optional<std::string> whole = WithoutGroups(text, is_american ? ", '" : ". '");
  if (!whole || !HasOnlyDigits(*whole) || !HasOnlyDigits(number.fraction) ||
      (whole->empty() && number.fraction.empty()))
    return std::nullopt;
  number.whole = *whole;
  return number;
}

struct SpelledTime {
  // Reads a day with a year of four digits, and then perhaps a time of day and an offset.
  static std::optional<SpelledTime> Read(absl::string_view text, Convention convention);
  // `format` is as for strptime().
  static std::optional<SpelledTime> ReadAs(absl::string_view text, const std::string& format) {
    SpelledTime read;
    if (!absl::ParseTime(format, text, &read.time, nullptr) ||
        absl::AbsDuration(read.time - absl::UnixEpoch()) == absl::InfiniteDuration())
      return std::nullopt;
    read.has_offset = absl::StrContains(format, "%z") || absl::StrContains(format, "%Ez") ||
                      absl::StrContains(format, "%s");
    return read;
  }
  friend bool operator==(const SpelledTime&, const SpelledTime&) = default;

  absl::Time time;  // Without an offset, it is read as UTC.
  bool has_offset = false;

 private:
  static int MonthNamed(absl::string_view name) {  // 0 if there is none.
    constexpr std::array<const char*, 12> kMonths = {
        "january", "february", "march",     "april",   "may",      "june",
        "july",    "august",   "september", "october", "november", "december"};
    const auto* const month = std::ranges::find_if(kMonths, [name](const char* whole) {
      return name.size() >= 3 && absl::StartsWithIgnoreCase(whole, name);
    });
    return month == kMonths.end() ? 0 : static_cast<int>(month - kMonths.begin()) + 1;
  }

  static std::optional<absl::CivilDay> ReadDay(absl::string_view text, Convention convention) {
    std::vector<absl::string_view> parts =
        absl::StrSplit(text, absl::ByAnyChar("/.-, "), absl::SkipEmpty());
    if (parts.size() != 3) return std::nullopt;
    // This brings the parts into the order year, month, day.
    if (parts[0].size() != 4 || !HasOnlyDigits(parts[0])) {
      const bool is_month_first = !HasOnlyDigits(parts[0]) ||
                                  (HasOnlyDigits(parts[1]) && convention == Convention::kAmerican);
      if (is_month_first) std::swap(parts[0], parts[1]);
      std::swap(parts[0], parts[2]);
    }
    int year = 0, month = MonthNamed(parts[1]), day = 0;
    if (parts[0].size() != 4 || !absl::SimpleAtoi(parts[0], &year) ||
        (month == 0 && !absl::SimpleAtoi(parts[1], &month)) || !absl::SimpleAtoi(parts[2], &day))
      return std::nullopt;
    const absl::CivilDay civil(year, month, day);
    return civil.month() == month && civil.day() == day ? std::optional(civil) : std::nullopt;
  }

  // The result is on the first day of 1970.
  static std::optional<SpelledTime> ReadClock(absl::string_view text) {
    if (text.empty()) return SpelledTime{};
    const std::string clock = absl::StrReplaceAll(text, {{"UTC", "Z"}, {"GMT", "Z"}});
    for (const char* format : {"%H:%M:%E*S", "%H:%M", "%I:%M:%S %p", "%I:%M %p"}) {
      for (const char* offset : {"", " %Ez"}) {
        if (auto read = ReadAs(clock, absl::StrCat(format, offset))) return read;
      }
    }
    return std::nullopt;
  }
};

inline std::optional<SpelledTime> SpelledTime::Read(absl::string_view text, Convention convention) {
  const size_t colon = text.find(':');
  const size_t end_of_day = colon == text.npos ? text.size() : text.find_last_of(" T", colon);
  if (end_of_day == text.npos) return std::nullopt;
  const auto day = ReadDay(text.substr(0, end_of_day), convention);
  if (!day) return std::nullopt;
  auto read = ReadClock(absl::ClippedSubstr(text, end_of_day + 1));
  if (read) read->time += absl::FromCivil(*day, absl::UTCTimeZone()) - absl::UnixEpoch();
  return read;
}

// A spreadsheet writes true and false in the language of its user.
inline std::optional<bool> ReadSpelledTruth(absl::string_view text) {
  constexpr std::array<const char*, 13> kTrue = {
      "true", "1", "yes", "y", "t", "on", "wahr", "ja", "vrai", "oui", "verdadero", "vero", "waar"};
  constexpr std::array<const char*, 12> kFalse = {
      "false", "0", "no", "n", "f", "off", "falsch", "nein", "faux", "non", "falso", "onwaar"};
  const auto is_it = [text](const char* word) { return absl::EqualsIgnoreCase(text, word); };
  if (std::ranges::any_of(kTrue, is_it)) return true;
  return std::ranges::any_of(kFalse, is_it) ? std::optional(false) : std::nullopt;
}

// Turns a duration such as 1:30:00 into 1h30m00s, and returns any other text as it is.
inline std::string DurationWithUnits(absl::string_view text) {
  const std::vector<absl::string_view> parts = absl::StrSplit(text, ':');
  if (parts.size() != 3) return std::string(text);
  return absl::StrCat(parts[0], "h", parts[1], "m", parts[2], "s");
}

}  // namespace troupe
