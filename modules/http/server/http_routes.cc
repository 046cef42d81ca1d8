#include "troupe/http/server/http_routes.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace troupe {

bool HasPath(const HttpRequest& request, std::string_view path) {
  size_t count = 0;
  for (; path.size() > 1; ++count) {
    const std::string_view part = path.substr(1, path.find('/', 1) - 1);
    path.remove_prefix(part.size() + 1);
    if (part == "PATH") return true;
    if (count == request.path.size()) return false;
    if (!absl::ascii_isupper(part[0]) && part != request.path[count]) return false;
  }
  return count == request.path.size();
}

std::optional<HttpReply> WhyNotMethod(const char* methods, const HttpRequest& request) {
  const char* const method = kj::toCharSequence(request.method).cStr();
  if (request.method == kj::HttpMethod::OPTIONS || absl::StrContains(methods, method)) return {};
  auto reply = Problem(405, absl::StrCat("this path takes ", methods, ", not ", method));
  reply.allow = absl::StrCat(methods, ", OPTIONS");
  return reply;
}

}  // namespace troupe
