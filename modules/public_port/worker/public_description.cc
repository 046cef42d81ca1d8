#include "troupe/public_port/worker/public_description.h"

#include "troupe/actors/calls/session_call.h"
#include "troupe/http/server/openapi.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

std::string PublicIdOf(const ClusterState& map) {
  return HashedId("public " + map.cluster.ToString()).ToString();
}

}  // namespace

HttpReply ShowPublicIdentity(PublicWorker& worker) {
  const SharedMap map = worker.calls.map();
  if (map == nullptr) return NoMapYet();
  const Json identity = Json::Object({{"cluster", PublicIdOf(*map)},
                                      {"nodes", std::vector<std::string>()},
                                      {"public", true},
                                      {"sessions", map->format_level >= kLevelOfSessions}});
  return {.body = identity.text()};
}

std::optional<HttpReply> WhyNotThisCluster(PublicWorker& worker, const HttpRequest& request) {
  if (request.cluster.empty()) return std::nullopt;
  const SharedMap map = worker.calls.map();
  if (map == nullptr) return NoMapYet();
  if (PublicIdOf(*map) == request.cluster) return std::nullopt;
  HttpReply reply = Problem(421, "the request is for another cluster", "disconnected");
  reply.closes = true;  // A load balancer may choose better next time.
  return reply;
}

kj::Promise<HttpReply> DescribePublic(PublicWorker& worker) {
  const auto offers = [&worker](Described what, const TypeSchema& type, const std::string& method) {
    // Readers need the schemas of all messages, which stand at the paths for publishing.
    if (what == Described::kTopic && worker.users.Offers({Verb::kRead, type.id()})) return true;
    if (method.empty()) return false;
    const Verb verb = what == Described::kActor ? Verb::kCall : Verb::kPublish;
    return worker.users.Offers({verb, type.id(), "", type.Find(method)->schema});
  };
  return ShowOpenApi(worker.calls, "Public methods and topics", offers);
}

}  // namespace troupe
