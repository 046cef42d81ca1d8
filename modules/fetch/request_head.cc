#include "troupe/fetch/request_head.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

size_t CountHeaders(const WebHeaders& headers, const std::string& name) {
  return static_cast<size_t>(std::ranges::count_if(
      headers, [&](const auto& header) { return absl::EqualsIgnoreCase(header.first, name); }));
}

bool IsHeaderName(const std::string& text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("!#$%&'*+-.^_`|~", c);
  });
}

bool HasBody(const WebRequest& request) {
  const std::string method = MethodOf(request);
  return !request.body.empty() || method == "POST" || method == "PUT" || method == "PATCH";
}

// Returns the headers that are sent unless the request has one of the same name.
WebHeaders DefaultHeaders(const WebRequest& request, const WebUrl& url) {
  WebHeaders headers = {{"Host", url.Authority()},
                        {"User-Agent", absl::StrCat("troupe/", kVersion)},
                        {"Accept", "*/*"}};
  if (url.credentials)
    headers.emplace_back("Authorization", "Basic " + absl::Base64Escape(*url.credentials));
  if (HasBody(request) && !request.content_type.empty())
    headers.emplace_back("Content-Type", request.content_type);
  return headers;
}

// Returns what is wrong, or an empty text. A line break or a wrong length would let whoever has
// chosen a value add headers, or a whole request.
std::string MistakeIn(const WebHeaders& headers, size_t body_bytes) {
  for (const auto& [name, value] : headers) {
    // The name is not quoted, because a typical mistake is to put the value there, too.
    if (!IsHeaderName(name))
      return "the name of a header is empty, or has a character such as a space or a colon";
    if (std::ranges::any_of(value, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; }))
      return absl::StrCat("the header ", name, " has a line break or another control character");
    if (absl::EqualsIgnoreCase(name, "Transfer-Encoding") ||
        (absl::EqualsIgnoreCase(name, "Content-Length") && value != absl::StrCat(body_bytes))) {
      return absl::StrCat("leave out the header ", name, ": the body is sent with its true length");
    }
  }
  for (const char* name : {"Host", "Content-Type", "Content-Length"}) {
    if (CountHeaders(headers, name) > 1)
      return absl::StrCat("a request can have only one header ", name);
  }
  return "";
}

}  // namespace

absl::StatusOr<RequestHead> RequestHead::Of(const WebRequest& request) {
  auto url = WebUrl::Parse(request.url);
  if (!url.ok()) return url.status();
  const std::string method = MethodOf(request);
  if (method == "CONNECT" ||
      !std::ranges::all_of(method, [](char c) { return absl::ascii_isupper(c) || c == '-'; })) {
    return absl::InvalidArgumentError(
        absl::StrCat(url->Origin(), ": expected a method in capitals, such as PUT, got \"",
                     absl::CEscape(method.substr(0, 20)), "\""));
  }
  WebHeaders headers = DefaultHeaders(request, *url);
  std::erase_if(headers,
                [&](auto& usual) { return CountHeaders(request.headers, usual.first) > 0; });
  headers.insert(headers.end(), request.headers.begin(), request.headers.end());
  if (const std::string mistake = MistakeIn(headers, request.body.size()); !mistake.empty())
    return absl::InvalidArgumentError(absl::StrCat(url->Origin(), ": ", mistake));
  return RequestHead{*std::move(url), method, std::move(headers), HasBody(request)};
}

}  // namespace troupe
