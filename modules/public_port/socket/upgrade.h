// The opening handshake of a WebSocket (RFC 6455, section 4.2).
//
// Pure.
#pragma once

#include <optional>
#include <string>

#include "troupe/http/server/http_message.h"

namespace troupe::websocket {

// Judges a GET request, but not its header Origin.
std::optional<HttpReply> WhyNoUpgrade(const HttpRequest& request);
// Returns the whole response that accepts the request.
std::string UpgradeText(const HttpRequest& request);

}  // namespace troupe::websocket
