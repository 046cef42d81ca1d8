// WebUrl: the parts of an http or https URL (RFC 3986) that a request needs.
//
// A plain value. It decodes and normalizes nothing that is sent, because the service may check a
// signature over these bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace troupe {

struct WebUrl {
  // Errors: InvalidArgument. The message does not quote `url`, which may have secrets anywhere.
  static absl::StatusOr<WebUrl> Parse(std::string_view url);

  // Returns the value of the header Host, which leaves out the scheme's usual port.
  std::string Authority() const;
  // Returns a text such as "https://pay.example:8443", which identifies the service.
  std::string Origin() const;

  bool encrypted = false;
  std::string host;  // A name, an IPv4 address, or an IPv6 address in brackets.
  uint16_t port = 0;
  std::string target;                      // The path and the query.
  std::optional<std::string> credentials;  // "user:password", decoded.
};

}  // namespace troupe
