#include "troupe/public_port/socket/upgrade.h"

#include <openssl/sha.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe::websocket {

std::optional<HttpReply> WhyNoUpgrade(const HttpRequest& request) {
  if (request.is_1_0 || !request.HeaderHas("upgrade", "websocket") ||
      !request.HeaderHas("connection", "upgrade") ||
      request.Header("sec-websocket-version") != "13") {
    HttpReply reply = Problem(426,
                              "expected an upgrade to WebSocket 13; a proxy must pass on the "
                              "headers Upgrade and Connection");
    reply.headers = "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n";
    return reply;
  }
  const std::string key = request.Header("sec-websocket-key");
  if (std::string bytes;
      key.size() != 24 || !absl::Base64Unescape(key, &bytes) || bytes.size() != 16)
    return Problem(400, "header Sec-WebSocket-Key: expected 16 bytes in base64");
  if (request.length > 0 || request.chunked)
    return Problem(400, "expected an upgrade without a body");
  return std::nullopt;
}

std::string UpgradeText(const HttpRequest& request) {
  const std::string text =
      request.Header("sec-websocket-key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::string digest(SHA_DIGEST_LENGTH, '\0');
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
       reinterpret_cast<unsigned char*>(digest.data()));
  return absl::StrCat("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n",
                      "Connection: Upgrade\r\nSec-WebSocket-Accept: ", absl::Base64Escape(digest),
                      "\r\n\r\n");
}

}  // namespace troupe::websocket
