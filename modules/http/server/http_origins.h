// Which web sites' scripts may send requests and read the answers (CORS).
//
// Pure.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/http/server/http_message.h"

namespace troupe {

// Says whether a setting may have this value.
inline bool IsOrigin(const std::string& value) {
  const size_t end = value.find("://");  // Apps on phones have schemes of their own.
  return value == "*" || (end != value.npos && end > 0 && value.size() > end + 3 &&
                          value.find('/', end + 3) == value.npos);
}

inline bool HasOrigin(const std::vector<std::string>& allowed, const std::string& origin) {
  return std::ranges::any_of(allowed, [&](const auto& one) { return one == "*" || one == origin; });
}

inline HttpReply ForeignScript(const HttpRequest& request, const char* setting) {
  return Problem(403, absl::StrCat("scripts of the web site ", request.origin,
                                   " may not call this cluster (setting ", setting, ")"));
}

inline void LetScriptRead(const HttpRequest& request, HttpReply& reply) {
  absl::StrAppend(&reply.headers, "Access-Control-Allow-Origin: ", request.origin,
                  "\r\nAccess-Control-Expose-Headers: Retry-After\r\n");
  if (request.method != kj::HttpMethod::OPTIONS) return;
  reply.headers +=
      "Access-Control-Allow-Methods: GET, HEAD, POST, DELETE\r\n"
      "Access-Control-Allow-Headers: Authorization, Content-Type, Idempotency-Key, Last-Event-ID, "
      "Request-Timeout, Traceparent, Troupe-Cluster, Troupe-Fail-Fast\r\n"
      "Access-Control-Max-Age: 600\r\n";
}

}  // namespace troupe
