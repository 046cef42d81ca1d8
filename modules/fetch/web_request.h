// WebRequest, WebAnswer: an HTTP request to a service outside the cluster, and its answer.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

using WebHeaders = std::vector<std::pair<std::string, std::string>>;  // Names and values.

// Returns the value of the first header with this name, or an empty text if there is none. Ignores
// the difference between upper and lower case.
std::string_view FindHeader(const WebHeaders& headers, std::string_view name);

// Makes any text a part of a URL, such as a segment of the path, a value in the query, or a
// password. Replaces all but letters, digits and "-._~" by their form "%2F".
std::string PercentEncode(std::string_view text);

struct WebRequest {
  // Begins with http:// or https://. The path and the query are sent byte for byte, so a signed URL
  // stays valid. Only letters outside ASCII are encoded, and a space is an error. "user:password@"
  // before the host is sent as the header Authorization.
  std::string url;
  std::string body = {};
  std::string method = {};  // If empty: GET without a body, else POST.
  // Sent with a body, and with every POST, PUT and PATCH. If empty, none is sent.
  std::string content_type = "application/json";
  // One of these replaces troupe's own header of that name: Host, User-Agent, Accept, Authorization
  // or Content-Type. A line break in a value is an error.
  WebHeaders headers = {};
  absl::Duration timeout = absl::Seconds(10);  // For each attempt, from when it is sent.
  // Whether to retry if the connection fails, if an attempt times out, or if the service answers
  // 408, 429 or 5xx, or 409 to a retry. Set this to false if the service ignores the header
  // Idempotency-Key, and so would do its work twice. The request is then sent at most once.
  bool may_retry = true;
  // If set, it replaces RetryPolicy::give_up_after.
  std::optional<absl::Duration> give_up_after = std::nullopt;
  // Says that the request changes nothing although its method is not GET, HEAD or OPTIONS, such as
  // a search that is sent by POST. Then it is no effect of the method that sends it.
  bool read_only = false;
};

// Returns the method with which the request is sent.
inline std::string MethodOf(const WebRequest& request) {
  return !request.method.empty() ? request.method : request.body.empty() ? "GET" : "POST";
}

// Returns only the scheme, host and port of a URL, for errors and logs. All else may be secret,
// even the path, as in the URLs of many webhooks.
std::string WithoutSecrets(std::string_view url);

struct WebAnswer {
  unsigned status = 0;
  WebHeaders headers;
  std::string body;  // Decompressed, and at most 8 MiB.
};

inline bool SaysTryLater(const WebAnswer& answer) {
  return answer.status == 408 || answer.status == 429 || answer.status >= 500;
}

// Returns how long the answer's header Retry-After asks to wait, or nothing if there is no such
// header or it is malformed. The header has seconds or a date (RFC 9110, 10.2.3). A date counts
// from the answer's header Date, because the service's clock may be wrong, and else from `now`. A
// past date gives zero. The service chooses the result, so limit how long you wait.
std::optional<absl::Duration> RetryAfter(const WebAnswer& answer, absl::Time now);

}  // namespace troupe
