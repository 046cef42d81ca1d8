// What a public port says about itself: its OpenAPI document, and in which cluster it is.
#pragma once

#include <optional>

#include "troupe/public_port/worker/public_worker.h"

namespace troupe {

inline constexpr size_t kCostOfDescription = 100;  // In requests.

// The document has the methods and topics that the rules offer to anybody.
kj::Promise<HttpReply> DescribePublic(PublicWorker& worker);

// Answers /identity. A client names that cluster in each request, so that its retry of a call never
// runs in a second cluster (docs/protocol.md P1.11). Users learn no addresses of nodes, and only a
// hash of the cluster's id.
HttpReply ShowPublicIdentity(PublicWorker& worker);
std::optional<HttpReply> WhyNotThisCluster(PublicWorker& worker, const HttpRequest& request);

}  // namespace troupe
