#include "troupe/fetch/web_url.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/fetch/web_request.h"

namespace troupe {
namespace {

constexpr size_t kHostBytesMax = 254;  // The limit of DNS, and a final dot.

absl::Status WrongUrl(const std::string& what) {
  return absl::InvalidArgumentError(
      absl::StrCat("expected a URL such as https://pay.example/charges, but this one ", what));
}

uint16_t UsualPort(const WebUrl& url) { return url.encrypted ? 443 : 80; }

std::string PercentDecode(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%' && i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
        absl::ascii_isxdigit(text[i + 2])) {
      out += absl::HexStringToBytes({&text[i + 1], 2});
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

bool IsHost(std::string_view host) {
  if (host.size() > kHostBytesMax) return false;
  if (host.size() > 2 && host.starts_with('[') && host.ends_with(']')) {
    return std::ranges::all_of(host.substr(1, host.size() - 2), [](unsigned char c) {
      return absl::ascii_isxdigit(c) || c == ':' || c == '.';
    });
  }
  return !host.empty() && std::ranges::all_of(host, [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_';
  });
}

absl::Status ReadAuthority(std::string_view authority, WebUrl& url) {
  if (const size_t at = authority.rfind('@'); at != authority.npos) {
    const std::string_view user = authority.substr(0, at);
    // A browser would end the host at the backslash, so a check of the URL could be deceived.
    if (user.find('\\') != user.npos) return WrongUrl("has a backslash before its host");
    url.credentials = PercentDecode(user) + (user.find(':') == user.npos ? ":" : "");
    authority.remove_prefix(at + 1);
  }
  const size_t colon = authority.find(':', authority.rfind(']') + 1);
  url.host = authority.substr(0, colon);
  if (!IsHost(url.host)) return WrongUrl("has no host name of ASCII letters, digits and dots");
  url.port = UsualPort(url);
  if (colon == authority.npos) return absl::OkStatus();
  const std::string digits(authority.substr(colon + 1));
  uint32_t port = 0;
  if (!std::ranges::all_of(digits, absl::ascii_isdigit) || !absl::SimpleAtoi(digits, &port) ||
      port == 0 || port > UINT16_MAX) {
    return WrongUrl(
        "has no port from 1 to 65535 after its colon; a password needs PercentEncode()");
  }
  url.port = static_cast<uint16_t>(port);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<WebUrl> WebUrl::Parse(std::string_view text) {
  const auto blank =
      std::ranges::find_if(text, [](unsigned char c) { return c <= ' ' || c == 127; });
  if (blank != text.end()) {
    return WrongUrl(absl::StrCat("has a space or a control character at offset ",
                                 blank - text.begin(), "; use PercentEncode()"));
  }
  WebUrl url;
  url.encrypted = absl::StartsWithIgnoreCase({text.data(), text.size()}, "https://");
  if (!url.encrypted && !absl::StartsWithIgnoreCase({text.data(), text.size()}, "http://"))
    return WrongUrl("does not begin with http:// or https://");
  text = text.substr(0, text.find('#'));
  text.remove_prefix(text.find("//") + 2);
  const std::string_view authority = text.substr(0, text.find_first_of("/?"));
  if (const absl::Status read = ReadAuthority(authority, url); !read.ok()) return read;
  text.remove_prefix(authority.size());
  if (!text.starts_with('/')) url.target = "/";
  // HTTP allows only ASCII here. RFC 3987 says how to write other letters.
  for (const char& c : text) {
    url.target += absl::ascii_isascii(c) ? std::string(1, c) : PercentEncode({&c, 1});
  }
  return url;
}

std::string WebUrl::Authority() const {
  return port == UsualPort(*this) ? host : absl::StrCat(host, ":", port);
}

std::string WebUrl::Origin() const {
  return absl::StrCat(encrypted ? "https://" : "http://", absl::AsciiStrToLower(Authority()));
}

}  // namespace troupe
