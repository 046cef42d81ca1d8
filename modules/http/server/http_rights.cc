#include "troupe/http/server/http_rights.h"

#include "troupe/actors/credentials.h"
#include "troupe/patterns/topic.capnp.h"

namespace troupe {
namespace {

// A token that is too long stays wrong.
CallMetadata CredentialsIn(const HttpRequest& request, const Identify& identify) {
  return identify(
      CallMetadata().With(kAuthorization, request.token.substr(0, kCallMetadataBytesMax / 2)));
}

// Whoever may use topics may know the interfaces that only subscribers have.
std::optional<kj::Exception> WhyNoSchema(NodePages& node, const CallMetadata& caller,
                                         uint64_t type) {
  const ClusterState& map = *node.map();
  if (map.FindType(type) == nullptr &&
      !node.rights().WhyNotKnow(caller, capnp::typeId<schema::Topic>(), map))
    return std::nullopt;
  return node.rights().WhyNotKnow(caller, type, map);
}

bool ShowsSchema(const std::vector<std::string>& path) {
  if (path.size() == 2) return path[0] == "schemas";
  return path.size() == 4 || (path.size() == 3 && path[0] == "indexes");
}

}  // namespace

std::optional<HttpReply> WhyForbidden(NodePages& node, JsonCalls& calls, const HttpRequest& request,
                                      const Identify& identify) {
  const Authorizer* authorizer = node.rights().authorizer();
  if (authorizer == nullptr || request.path.empty() || request.method == kj::HttpMethod::OPTIONS)
    return std::nullopt;
  if (request.path[0] == "cluster" || request.path[0] == "runs" ||
      request.path[0] == "dead-letters") {
    if (auto why = authorizer->WhyNot(identify({}), {Right::Kind::kOperator}))
      return ProblemOf(*why, false);
  } else if (ShowsSchema(request.path)) {
    const auto type = calls.TypeNamed(request.path[1]);
    if (!type.ok()) return std::nullopt;
    if (auto why = WhyNoSchema(node, CredentialsIn(request, identify), *type))
      return ProblemOf(*why, false);
  }
  return std::nullopt;
}

bool MayKnow(NodePages& node, const HttpRequest& request, const Identify& identify, uint64_t type) {
  return !WhyNoSchema(node, CredentialsIn(request, identify), type);
}

}  // namespace troupe
