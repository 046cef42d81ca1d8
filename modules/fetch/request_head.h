// RequestHead: the method, the URL and the headers with which a WebRequest is sent. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "troupe/fetch/web_request.h"
#include "troupe/fetch/web_url.h"

namespace troupe {

struct RequestHead {
  // Errors: InvalidArgument if the request cannot be sent as written. The message quotes neither
  // the URL nor a header's value.
  static absl::StatusOr<RequestHead> Of(const WebRequest& request);

  WebUrl url;
  std::string method;
  WebHeaders headers;  // All but those that libcurl adds: Content-Length and Accept-Encoding.
  bool has_body;       // It may be empty.
};

}  // namespace troupe
