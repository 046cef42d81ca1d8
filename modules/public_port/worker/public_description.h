// The OpenAPI document of a public port.
#pragma once

#include "troupe/public_port/worker/public_worker.h"

namespace troupe {

inline constexpr size_t kCostOfDescription = 100;  // In requests.

// The document has the methods and topics that the rules offer to anybody.
kj::Promise<HttpReply> DescribePublic(PublicWorker& worker);

}  // namespace troupe
