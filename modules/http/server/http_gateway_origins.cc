// HttpGateway: decides which web sites may send requests to this node and read the answers (CORS).
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/http/server/http_gateway.h"
#include "troupe/http/server/http_origins.h"

namespace troupe {
namespace {

// Whether a web page has made a request that has no header Origin, and from which host:port the
// page comes.
enum class Page : uint8_t { kNone, kOwn, kOther };

Page PageOf(const HttpRequest& request) {
  const std::string site = request.Header("sec-fetch-site");
  if (site == "none") return Page::kNone;
  if (!site.empty()) return site == "same-origin" ? Page::kOwn : Page::kOther;
  // Browsers omit that header on unencrypted connections. Either of these two is enough, so that a
  // page cannot hide the browser by overriding one.
  const std::string language = request.Header("accept-language");
  const bool browser = request.Header("user-agent").starts_with("Mozilla/") ||
                       (!language.empty() && language != "*");
  return browser ? Page::kOwn : Page::kNone;
}

}  // namespace

bool HttpGateway::Allows(const HttpRequest& request) {
  if (request.origin.empty() || HasOrigin(options_.origins, request.origin)) return true;
  const bool harmless = request.reads() || request.method == kj::HttpMethod::OPTIONS;
  return harmless && more_ != nullptr && more_->AllowsScript(request);
}

// Guards against cross-site browser requests that lack the header Origin. Returns an error reply if
// a page of another site may have sent the request. This node's own dashboard page is allowed.
// Without encryption, another site can pose as that page by pointing its host name at this node
// (DNS rebinding). So on unencrypted connections, the header Host must be an IP address, a name
// without a dot, or a name that the setting http-origins allows.
std::optional<HttpReply> HttpGateway::WhyNotFromPage(const HttpRequest& request) {
  if (!Allows(request)) return ForeignScript(request, "http-origins");
  using Kind = HttpPages::Kind;
  const Kind kind = more_ == nullptr ? Kind::kNone : more_->KindOf(request);
  if (kind == Kind::kFile || !request.origin.empty()) return {};
  const Page page = PageOf(request);
  if (page == Page::kNone && kind != Kind::kData) return {};
  if (page == Page::kOther)
    return Problem(403, "a web page has sent this request without the header Origin");
  const std::string& host = request.host;
  const std::string name = host.substr(0, host.rfind(':'));
  const bool is_number = name.find_first_not_of("0123456789.") == name.npos;
  const bool is_local = name.find('.') == name.npos;
  if (host_.network().encrypts() || is_number || is_local ||
      HasOrigin(options_.origins, "http://" + host))
    return {};
  return Problem(403, absl::StrCat("open this page by the node's IP address instead of ", host,
                                   ", or allow http://", host, " (setting http-origins)"));
}

void HttpGateway::AddHeadersForScripts(const HttpRequest& request, HttpReply& reply) {
  if (!options_.origins.empty()) reply.headers += "Vary: Origin\r\n";
  if (request.origin.empty() || !Allows(request)) return;
  if (!HasOrigin(options_.origins, request.origin))
    reply.headers += "Access-Control-Allow-Credentials: true\r\n";
  LetScriptRead(request, reply);
}

}  // namespace troupe
