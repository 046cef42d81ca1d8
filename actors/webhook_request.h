// WebhookRequest: an HTTP request as another service has sent it. A method gets one for a parameter
// of the type Troupe.HttpRequest (docs/guide/web-services.md). A plain value.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/actors/troupe.capnp.h"

namespace troupe {

struct WebhookRequest {
  std::vector<std::pair<std::string, std::string>> headers = {};  // Names are in lower case.
  std::string query = {};  // What follows the question mark of the URL.
  std::string body = {};

  // Returns the value of the first header with this name, in any case.
  std::optional<std::string> Header(std::string_view name) const;

  static WebhookRequest Read(schema::HttpRequest::Reader in);
  void Write(schema::HttpRequest::Builder out) const;
  friend bool operator==(const WebhookRequest&, const WebhookRequest&) = default;
};

}  // namespace troupe
