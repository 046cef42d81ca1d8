#include "troupe/fetch/web_request.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "troupe/fetch/web_url.h"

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

std::string_view FindHeader(const WebHeaders& headers, std::string_view name) {
  for (const auto& [key, value] : headers) {
    if (absl::EqualsIgnoreCase(key, {name.data(), name.size()})) return value;
  }
  return {};
}

std::string PercentEncode(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || absl::StrContains("-._~", c)) {
      out += c;
    } else {
      out += {'%', kDigits[byte / 16], kDigits[byte % 16]};
    }
  }
  return out;
}

std::string WithoutSecrets(std::string_view url) {
  const absl::StatusOr<WebUrl> parsed = WebUrl::Parse(url);
  return parsed.ok() ? parsed->Origin() : "a malformed URL";
}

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
