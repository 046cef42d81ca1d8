#include "troupe/http/server/http_origins.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// The public DNS has none of these. The last is that of services in Kubernetes.
constexpr std::string_view kPrivateDomains[] = {".localhost", ".local", ".internal", ".home.arpa",
                                                ".svc"};

// Returns the port of "name:port" or "[IPv6]:port" with its colon, or an empty text.
std::string_view PortOfHost(std::string_view host) {
  const size_t colon = host.rfind(':');
  return colon == host.npos || host.ends_with(']') ? std::string_view() : host.substr(colon);
}

}  // namespace

bool IsOrigin(const std::string& value) {
  const size_t end = value.find("://");  // Apps on phones have schemes of their own.
  return value == "*" || (end != value.npos && end > 0 && value.size() > end + 3 &&
                          value.find('/', end + 3) == value.npos);
}

bool IsHostPattern(const std::string& value) {
  const std::string name = value.substr(value.starts_with("*.") ? 2 : 0);
  return value == "*" || (!name.empty() && std::ranges::all_of(name, [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
         }));
}

bool HasOrigin(const std::vector<std::string>& allowed, const std::string& origin) {
  return std::ranges::any_of(allowed, [&](const auto& one) { return one == "*" || one == origin; });
}

void LetScriptRead(const HttpRequest& request, HttpReply& reply) {
  // No real origin is longer. A proxy takes an answer with a large head for a failure of the node.
  constexpr size_t kOriginBytesMax = 300;
  if (request.origin.size() > kOriginBytesMax) return;
  absl::StrAppend(&reply.headers, "Access-Control-Allow-Origin: ", request.origin,
                  "\r\nAccess-Control-Expose-Headers: Retry-After\r\n");
  if (request.method != kj::HttpMethod::OPTIONS) return;
  // No X-Forwarded-* may be among these, or a page could pose as the port's own.
  reply.headers +=
      "Access-Control-Allow-Methods: GET, HEAD, POST, PATCH, DELETE\r\n"
      "Access-Control-Allow-Headers: Authorization, Content-Type, Idempotency-Key, Last-Event-ID, "
      "Request-Timeout, Traceparent, Tracestate, Troupe-Cluster, "
      "Troupe-Fail-Fast, Troupe-Session\r\n"
      "Access-Control-Max-Age: 600\r\n";
}

std::string HostNameOf(std::string_view host) {
  std::string name(host.substr(0, host.size() - PortOfHost(host).size()));
  if (name.ends_with('.')) name.pop_back();
  absl::AsciiStrToLower(&name);
  return name;
}

bool IsSafeHost(std::string_view host, const std::vector<std::string>& names) {
  const std::string name = HostNameOf(host);
  if (name.find('.') == name.npos || name.starts_with('[') ||
      name.find_first_not_of("0123456789.") == name.npos)
    return true;
  const auto has = [&name](const std::string& listed) {
    const std::string pattern = HostNameOf(listed);
    return pattern.starts_with('*') ? name.ends_with(pattern.substr(1)) : name == pattern;
  };
  return std::ranges::any_of(kPrivateDomains, [&](auto end) { return name.ends_with(end); }) ||
         std::ranges::any_of(names, has);
}

bool IsOwnOrigin(std::string_view origin, std::string_view host, MissingPort missing) {
  if (!origin.starts_with("http://") && !origin.starts_with("https://")) return false;
  const std::string_view site = origin.substr(origin.find("//") + 2);
  if (HostNameOf(site) != HostNameOf(host)) return false;
  // Behind a proxy that encrypts, the node cannot tell which of the two default ports is meant.
  const auto is_default = [](std::string_view port) {
    return port.empty() || port == ":80" || port == ":443";
  };
  const std::string_view of_site = PortOfHost(site), of_host = PortOfHost(host);
  return of_site == of_host || (is_default(of_site) && is_default(of_host)) ||
         (of_host.empty() && missing == MissingPort::kIsUnknown);
}

// If the browser gives its own verdict, that also tells the two default ports apart.
bool IsFromOwnPage(const HttpRequest& request, std::string_view scheme) {
  const std::string site = request.Header("sec-fetch-site");
  return request.origin.starts_with(scheme) && (site.empty() || site == "same-origin") &&
         IsOwnOrigin(request.origin, request.host, MissingPort::kIsDefault);
}

}  // namespace troupe
