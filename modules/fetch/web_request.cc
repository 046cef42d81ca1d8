#include "troupe/fetch/web_request.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"

namespace troupe {
namespace {

// Reads the three forms that RFC 9110, 5.6.7, allows.
std::optional<absl::Time> ParseHttpDate(const std::string& text) {
  for (const char* format :
       {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d-%b-%y %H:%M:%S GMT", "%a %b %d %H:%M:%S %Y"}) {
    absl::Time time;
    // Abseil also accepts the words "infinite-future" and "infinite-past".
    if (absl::ParseTime(format, text, &time, nullptr) && text.find(':') != text.npos) return time;
  }
  return std::nullopt;
}

}  // namespace

std::optional<absl::Duration> RetryAfter(const WebAnswer& answer, absl::Time now) {
  std::string text(FindHeader(answer.headers, "Retry-After"));
  absl::StripAsciiWhitespace(&text);
  if (!text.empty() && std::ranges::all_of(text, absl::ascii_isdigit)) {
    uint32_t seconds = 0;
    return absl::Seconds(absl::SimpleAtoi(text, &seconds) ? seconds : UINT32_MAX);
  }
  const std::optional<absl::Time> date = ParseHttpDate(text);
  if (!date) return std::nullopt;
  const auto sent = ParseHttpDate(std::string(FindHeader(answer.headers, "Date")));
  return std::clamp(*date - sent.value_or(now), absl::ZeroDuration(), absl::Seconds(UINT32_MAX));
}

}  // namespace troupe
