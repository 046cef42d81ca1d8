// RequestHead: the request line and the headers of a WebRequest, in HTTP/1.1 (RFC 9112). Pure.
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
  std::string text;  // Ends with the empty line.
};

// Returns true if `text` may be the name of a header.
bool IsHeaderName(const std::string& text);

}  // namespace troupe
