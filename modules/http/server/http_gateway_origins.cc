// HttpGateway: decides which web sites may send requests to this node and read the answers (CORS).
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/http/server/http_gateway.h"

namespace troupe {

bool HttpGateway::Allows(const std::string& origin) const {
  return std::ranges::any_of(options_.origins,
                             [&](const auto& one) { return one == "*" || one == origin; });
}

bool HttpGateway::Allows(const HttpRequest& request) {
  if (request.origin.empty() || Allows(request.origin)) return true;
  const bool harmless = request.reads() || request.method == kj::HttpMethod::OPTIONS;
  return harmless && more_ != nullptr && more_->AllowsScript(request);
}

// Guards against cross-site browser requests that lack the header Origin. Returns an error reply if
// a page of another site may have sent the request. This node's own dashboard page is allowed.
// Without encryption, another site can pose as that page by pointing its host name at this node
// (DNS rebinding). So on unencrypted connections, the header Host must be an IP address, a name
// without a dot, or a name that the setting http-origins allows.
std::optional<HttpReply> HttpGateway::WhyNotFromPage(kj::StringPtr url,
                                                     const kj::HttpHeaders& headers) const {
  const auto page = HttpRequest::PageOf(headers, names_);
  using Kind = HttpPages::Kind;
  const Kind kind = more_ == nullptr ? Kind::kNone : more_->KindOf({url.begin(), url.size()});
  if (kind == Kind::kFile) return {};
  // Requests that do not seem to come from a web page are checked only if they read the dashboard's
  // data and have no header Origin.
  const bool shows = headers.get(names_.origin) == nullptr && kind == Kind::kData;
  if (page == HttpRequest::Page::kNone && !shows) return {};
  std::optional<HttpReply> out;
  if (page == HttpRequest::Page::kOther) {
    out = Problem(403, "a web page has sent this request without the header Origin");
  } else if (!host_.network().encrypts()) {
    std::string host;
    KJ_IF_MAYBE (known, headers.get(kj::HttpHeaderId::HOST)) host = known->cStr();
    const std::string name = host.substr(0, host.rfind(':'));
    const bool is_number = name.find_first_not_of("0123456789.") == name.npos;
    const bool is_local = name.find('.') == name.npos;
    if (is_number || is_local || Allows("http://" + host)) return {};
    out = Problem(403, absl::StrCat("open this page by the node's IP address instead of ", host,
                                    ", or allow http://", host, " (setting http-origins)"));
  }
  if (out) out->closes = true;
  return out;
}

// Sets the headers by which browsers know whether a script may read the answer (CORS).
void HttpGateway::SetHeadersForScripts(const HttpRequest& request, kj::HttpHeaders& headers) {
  if (!options_.origins.empty()) headers.set(names_.vary, "Origin");
  if (!request.origin.empty() && Allows(request)) {
    if (!Allows(request.origin)) headers.set(names_.allow_credentials, "true");
    headers.set(names_.allow_origin, kj::StringPtr(request.origin.c_str()));
    headers.set(names_.expose_headers, "Retry-After");
    if (request.method == kj::HttpMethod::OPTIONS) {
      headers.set(names_.allow_methods, "GET, HEAD, POST, DELETE");
      headers.set(names_.allow_headers,
                  "Authorization, Content-Type, Idempotency-Key, Last-Event-ID, Request-Timeout, "
                  "Traceparent, Troupe-Cluster");
      headers.set(names_.max_age, "600");
    }
  }
}

}  // namespace troupe
