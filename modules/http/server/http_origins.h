// Keeps web pages away from a node that their visitor's browser can reach, such as one on a
// developer's laptop. A page has two ways to try, and a header of the request shows each:
//
//   Origin   The page sends a request to another site. The browser names the page's site, and lets
//            the page read the answer only if the node agrees (CORS).
//   Host     The page's owner points the page's own host name at the node (DNS rebinding). For the
//            browser that is no other site, so only the name in Host gives it away. With TLS this
//            fails, because the node has no certificate for that name.
//
// Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "troupe/http/server/http_message.h"

namespace troupe {

// These say whether a setting may have this value.
bool IsOrigin(const std::string& value);
bool IsHostPattern(const std::string& value);  // "shop.example", "*.shop.example" or "*".
inline constexpr char kHostPatternShape[] =
    "a name without a port, such as shop.example or *.shop.example";

bool HasOrigin(const std::vector<std::string>& allowed, const std::string& origin);
// Adds the headers that let the script of the request's origin read `reply`.
void LetScriptRead(const HttpRequest& request, HttpReply& reply);

// Returns the name in "name:port", in lower case.
std::string HostNameOf(std::string_view host);
// Says whether a request for `host` cannot come from a stranger's page. That is so for the `names`
// that the operator has listed, for IP addresses, and for names that nobody can register: those
// without a dot, and those of private networks, such as "shop.internal" or "shop.default.svc".
bool IsSafeHost(std::string_view host, const std::vector<std::string>& names);

// A proxy often leaves the port out of the header Host. From a browser, no port means 80 or 443.
enum class MissingPort : uint8_t { kIsDefault, kIsUnknown };
// Says whether `origin` is the site to which a request with this header Host was sent.
bool IsOwnOrigin(std::string_view origin, std::string_view host, MissingPort missing);
// Says whether a script has sent the request to the very site from which its page has come. That is
// only proof if the host is safe, too. `scheme` is how the origin must begin.
bool IsFromOwnPage(const HttpRequest& request, std::string_view scheme);

}  // namespace troupe
