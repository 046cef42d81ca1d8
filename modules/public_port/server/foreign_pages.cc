#include "troupe/public_port/server/foreign_pages.h"

#include "absl/strings/str_cat.h"
#include "troupe/http/server/http_origins.h"

namespace troupe {
namespace {

// A proxy that replaces the header Host may pass the browser's on in another header. Each further
// proxy appends its own.
std::string ForwardedHost(const HttpRequest& request, Via via) {
  const std::string hosts = via == Via::kProxy ? request.Header("x-forwarded-host") : "";
  return hosts.substr(0, hosts.find(','));
}

}  // namespace

std::optional<Refusal> WhyNotHost(const PublicPortOptions& options, const HttpRequest& request,
                                  Via via) {
  if (!options.cert.empty()) return std::nullopt;
  // A proxy knows which names it serves, so the operator need not list them twice.
  if (via == Via::kProxy && options.hosts.empty()) return std::nullopt;
  for (const std::string& host : {request.host, ForwardedHost(request, via)}) {
    if (IsSafeHost(host, options.hosts)) continue;
    return Refusal{
        PublicReason::kHost,
        absl::StrCat("this port does not serve the host name ", HostNameOf(host),
                     " (setting public-hosts",
                     via == Via::kDirect ? ", or public-proxies if a proxy serves it)" : ")")};
  }
  return std::nullopt;
}

std::optional<Refusal> WhyNotOrigin(const PublicPortOptions& options, const HttpRequest& request,
                                    Via via) {
  const std::string& origin = request.origin;
  if (origin.empty() || HasOrigin(options.origins, origin)) return std::nullopt;
  const auto missing = via == Via::kProxy ? MissingPort::kIsUnknown : MissingPort::kIsDefault;
  const std::string forwarded = ForwardedHost(request, via);
  const std::string& host = forwarded.empty() ? request.host : forwarded;
  if (IsOwnOrigin(origin, request.host, missing) || IsOwnOrigin(origin, host, missing))
    return std::nullopt;
  const bool is_unlisted_proxy = via == Via::kDirect && !request.Header("x-forwarded-for").empty();
  return Refusal{PublicReason::kOrigin,
                 absl::StrCat("pages of ", origin, " may not call ", host,
                              ", which is another site (setting public-origins",
                              is_unlisted_proxy ? ", or public-proxies for this proxy)" : ")")};
}

}  // namespace troupe
