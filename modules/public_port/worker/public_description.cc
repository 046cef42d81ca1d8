#include "troupe/public_port/worker/public_description.h"

#include "troupe/http/server/openapi.h"

namespace troupe {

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
