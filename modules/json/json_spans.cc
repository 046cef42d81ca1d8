#include "troupe/json/json_spans.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/ascii.h"
#include "troupe/actors/troupe.capnp.h"

namespace troupe {
namespace {

// A usual time begins like this, with any digits. A fraction may follow, and a Z ends it.
constexpr std::string_view kTimePattern = "0000-00-00T00:00:00";
constexpr size_t kFractionDigits = 9;
constexpr int64_t kStartOfYear0 = -62'167'219'200;  // In seconds since 1970.
constexpr int64_t kStartOfYear10000 = 253'402'300'800;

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

std::optional<StoredSpan> ParseUsualTime(std::string_view text) {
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
  return StoredSpan{((days * 24 + hour) * 60 + minute) * 60 + second, *nanoseconds};
}

std::optional<StoredSpan> ParseUsualDuration(std::string_view text) {
  constexpr size_t kSecondsDigitsMax = 9;  // So many fit into `unsigned`.
  if (!text.ends_with('s')) return std::nullopt;
  text.remove_suffix(1);
  const size_t digits = std::ranges::find_if_not(text, absl::ascii_isdigit) - text.begin();
  const auto nanoseconds = NanosecondsIn(text.substr(digits));
  if (digits == 0 || digits > kSecondsDigitsMax || !nanoseconds) return std::nullopt;
  return StoredSpan{NumberOfDigits(text.substr(0, digits)), *nanoseconds};
}

// Writes nothing, or a point and 3, 6 or 9 digits.
void WriteFraction(uint32_t nanoseconds, JsonOutput& out) {
  if (nanoseconds == 0) return;
  char text[1 + kFractionDigits] = {'.'};
  PutDigits(text + 1, kFractionDigits, nanoseconds);
  std::string_view shown(text, sizeof text);
  while (shown.ends_with("000")) shown.remove_suffix(3);
  out.Add(shown);
}

void WriteUsualDuration(StoredSpan duration, JsonOutput& out) {
  out.Add('"');
  out.AddNumber(duration.seconds);
  WriteFraction(duration.nanoseconds, out);
  out.Add("s\"");
}

void WriteUsualTime(StoredSpan time, JsonOutput& out) {
  const std::chrono::sys_seconds moment{std::chrono::seconds(time.seconds)};
  const auto day = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(day);
  const int64_t second_of_day = (moment - day).count();
  char text[kTimePattern.size()];
  kTimePattern.copy(text, sizeof text);
  PutDigits(text, 4, static_cast<int>(date.year()));
  PutDigits(text + 5, 2, static_cast<unsigned>(date.month()));
  PutDigits(text + 8, 2, static_cast<unsigned>(date.day()));
  PutDigits(text + 11, 2, second_of_day / 3600);
  PutDigits(text + 14, 2, second_of_day / 60 % 60);
  PutDigits(text + 17, 2, second_of_day % 60);
  out.Add('"');
  out.Add({text, sizeof text});
  WriteFraction(time.nanoseconds, out);
  out.Add("Z\"");
}

}  // namespace

std::optional<StoredSpan> ParseJsonSpan(ValueForm form, std::string_view text) {
  const auto usual = form == ValueForm::kTime ? ParseUsualTime(text) : ParseUsualDuration(text);
  if (usual) return usual;
  const auto span = ParseSpan(form, text);
  if (!span) return std::nullopt;
  const int64_t seconds = absl::ToUnixSeconds(absl::UnixEpoch() + *span);           // Rounds down.
  if (seconds == INT64_MAX || seconds == INT64_MIN) return StoredSpan{seconds, 0};  // Infinite.
  const int64_t nanoseconds = absl::ToInt64Nanoseconds(*span - absl::Seconds(seconds));
  return StoredSpan{seconds, static_cast<uint32_t>(nanoseconds)};
}

// A Duration has the same fields as a Time.
void StoreSpan(StoredSpan span, RawStructBuilder out) {
  schema::Time::Builder fields(out);
  fields.setSeconds(span.seconds);
  fields.setNanoseconds(span.nanoseconds);
}

void WriteJsonSpan(ValueForm form, const RawStructReader& span, JsonOutput& out) {
  const schema::Time::Reader fields(span);
  const StoredSpan stored{fields.getSeconds(), fields.getNanoseconds()};
  if (stored.nanoseconds < 1'000'000'000 && stored.seconds < kStartOfYear10000) {
    if (form == ValueForm::kTime && stored.seconds >= kStartOfYear0)
      return WriteUsualTime(stored, out);
    if (form == ValueForm::kDuration && stored.seconds >= 0) return WriteUsualDuration(stored, out);
  }
  out.AddQuoted(FormatSpan(form, ReadSpan(fields)));
}

}  // namespace troupe
