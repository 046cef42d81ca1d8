// WebRequest, WebAnswer: an HTTP request to a service outside the cluster, and its answer.
#pragma once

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

struct WebRequest {
  std::string url;  // Begins with http:// or https://.
  std::string body = {};
  std::string method = {};  // If empty: GET without a body, else POST.
  std::string content_type = "application/json";
  WebHeaders headers = {};
  absl::Duration timeout = absl::Seconds(10);  // For all attempts together.
  // Whether to repeat the request if the connection fails, or if the service answers 429, 502, 503
  // or 504. Set this to false if a repeated request would make the service do its work twice. A
  // service that supports the header Idempotency-Key (an IETF draft) does the work only once if
  // `headers` has this header.
  bool repeats = true;
};

// Returns the method with which the request is sent.
inline std::string MethodOf(const WebRequest& request) {
  return !request.method.empty() ? request.method : request.body.empty() ? "GET" : "POST";
}

struct WebAnswer {
  unsigned status = 0;
  WebHeaders headers;
  std::string body;  // At most 8 MiB.
};

}  // namespace troupe
