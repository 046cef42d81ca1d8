#include "troupe/archive/archive_name.h"

#include <charconv>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kNamedTimeBytes = sizeof "20270302T140310.874Z" - 1;

std::string NamedTime(absl::Time at) {
  return absl::FormatTime("%Y%m%dT%H%M%E3SZ", at, absl::UTCTimeZone());
}

// The callers compare what they have read with the text, so these two may be lenient.
absl::Time TimeInName(std::string_view text) {
  absl::Time at;
  absl::ParseTime("%E4Y%m%dT%H%M%E*SZ", std::string(text.substr(0, kNamedTimeBytes)), &at, nullptr);
  return at;
}

ArchiverStart StartInName(std::string_view text) {
  ArchiverStart start;
  const char* const end = text.data() + text.size();
  const char* const dash = std::from_chars(text.data(), end, start.number).ptr;
  if (dash != end) std::from_chars(dash + 1, end, start.random, 16);
  return start;
}

std::optional<absl::CivilSecond> CivilTimeIn(const std::string& text, const char* day) {
  for (const char* clock : {"%H:%M:%S", "%H:%M"}) {
    absl::Time at;
    if (absl::ParseTime(absl::StrCat(day, clock), text, &at, nullptr))
      return absl::ToCivilSecond(at, absl::UTCTimeZone());
  }
  return std::nullopt;
}

// `lower` is `given` in lower case, and has a date, a time of day, or both.
std::optional<absl::Time> TimeOfClock(const std::string& given, absl::string_view lower,
                                      absl::Time now, absl::TimeZone zone) {
  std::string plain = absl::StrReplaceAll(
      lower, {{" utc", "z"}, {" z", "z"}, {" +", "+"}, {" -", "-"}, {"t", " "}});
  for (const char* format : {"%E4Y-%m-%d %H:%M:%E*S%Ez", "%E4Y-%m-%d %H:%M%Ez"}) {
    if (absl::Time at; absl::ParseTime(format, plain, &at, nullptr) && plain[0] != 'i') return at;
  }
  if (plain.ends_with('z')) {
    plain.pop_back();
    zone = absl::UTCTimeZone();
  }
  if (plain.find(':') == plain.npos && plain.find('-') != plain.npos) plain += " 00:00";
  const size_t dot = std::min(plain.find('.'), plain.size());
  absl::Duration fraction;
  auto civil = CivilTimeIn(plain.substr(0, dot), "%E4Y-%m-%d ");
  if (const auto clock = CivilTimeIn(plain.substr(0, dot), "")) {
    civil = absl::CivilSecond(absl::ToCivilDay(now, zone)) + (*clock - absl::CivilSecond());
    if (*civil > absl::ToCivilSecond(now, zone)) *civil -= int64_t{24} * 60 * 60;
  }
  if (civil && plain[0] != 'i' &&
      absl::ParseDuration(absl::StrCat("0", plain.substr(dot), "s"), &fraction)) {
    const auto at = zone.At(*civil);
    if (at.kind == absl::TimeZone::TimeInfo::UNIQUE) return at.pre + fraction;
    Throw(Failed(absl::StrCat("the clocks were changed around ", Printable(given),
                              ": add the offset from UTC, such as +02:00")));
  }
  return std::nullopt;
}

}  // namespace

std::string ArchiverStart::ToString() const { return absl::StrFormat("%d-%08x", number, random); }

std::string ArchiverStart::MarkerPath(const std::string& cluster) const {
  return absl::StrCat(kFolder, "/", ToString(), ".", cluster);
}

std::optional<std::pair<ArchiverStart, std::string>> ArchiverStart::OfMarker(
    std::string_view path) {
  const ArchiverStart start = StartInName(path.substr(path.find('/') + 1));
  std::string cluster(path.substr(path.find('.') + 1));
  if (start.MarkerPath(cluster) != path || cluster.find('.') != cluster.npos) return std::nullopt;
  return std::pair(start, std::move(cluster));
}

std::string ArchiveName::FolderOfChangesFrom(absl::Time from) {
  return absl::FormatTime("%Y%m%dT%H%M", from, absl::UTCTimeZone());
}

std::string ArchiveName::Path() const {
  const std::string end = absl::StrCat(NamedTime(to), ".", writer.ToString());
  if (is_base()) return absl::StrCat("bases/", end, has_loss ? ".loss" : "", ".base");
  return absl::StrCat(FolderOfChangesFrom(from), "/", NamedTime(from), "-", end,
                      has_loss ? ".loss" : "", ".changes");
}

std::optional<ArchiveName> ArchiveName::Parse(std::string_view path) {
  ArchiveName name{.has_loss = path.find(".loss.") != path.npos};
  std::string_view rest = path.substr(path.find('/') + 1);
  const auto take_time = [&rest] {
    const absl::Time at = TimeInName(rest);
    rest.remove_prefix(std::min(rest.size(), kNamedTimeBytes + 1));
    return at;
  };
  if (path.ends_with(".changes")) name.from = take_time();
  name.to = take_time();
  name.writer = StartInName(rest);
  return name.from < name.to && name.Path() == path ? std::optional(name) : std::nullopt;
}

std::string TextOfPoint(absl::Time at) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", at, absl::UTCTimeZone());
}

std::optional<absl::Duration> ParseLongDuration(std::string_view text) {
  absl::Duration sum, rest;
  bool has_days = false;
  for (const auto& [unit, days] : {std::pair('w', 7), std::pair('d', 1)}) {
    uint32_t count = 0;
    const size_t end = text.find(unit);
    if (end == text.npos) continue;
    if (!absl::SimpleAtoi(std::string(text.substr(0, end)), &count)) return std::nullopt;
    sum += absl::Hours(24) * days * int64_t{count};
    text.remove_prefix(end + 1);
    has_days = true;
  }
  if (has_days && text.empty()) return sum;
  const bool is_valid = absl::ParseDuration(std::string(text), &rest) &&
                        rest >= absl::ZeroDuration() && rest != absl::InfiniteDuration();
  return is_valid ? std::optional(sum + rest) : std::nullopt;
}

absl::Time ParsePointInTime(std::string_view text, absl::Time now, absl::TimeZone zone) {
  const std::string given(text);
  const std::string lower = absl::AsciiStrToLower(absl::StripAsciiWhitespace(given));
  absl::string_view rest = lower;
  if (rest == "now") return now;
  if (absl::ConsumePrefix(&rest, "-") || absl::ConsumeSuffix(&rest, "ago")) {
    if (const auto ago = ParseLongDuration(absl::StrReplaceAll(rest, {{" ", ""}})))
      return now - *ago;
  } else if (absl::Duration since; absl::ConsumePrefix(&rest, "@")) {
    if (absl::ParseDuration(absl::StrCat(rest, "s"), &since)) return absl::UnixEpoch() + since;
  } else if (const auto at = TimeOfClock(given, rest, now, zone)) {
    return *at;
  }
  Throw(
      Failed(absl::StrCat("expected a time such as 2027-03-02T14:03:10Z, \"2027-03-02 14:03\", "
                          "14:03 or -10m, got \"",
                          Printable(given), "\"")));
}

}  // namespace troupe
