// NodeLimits: what the node around it gives the compute thread.
#pragma once

#include <cstdint>
#include <memory>

#include "troupe/actors/node/client_identity.h"
#include "troupe/actors/node_extension.h"
#include "troupe/compute/blob_files.h"

namespace troupe {

struct NodeLimits {
  WhyNotAllowed why_not_allowed;               // Null if clients may do everything.
  uint64_t memory_bytes = 0;                   // The budget of the whole process. 0: there is none.
  std::shared_ptr<BlobFiles> files = nullptr;  // If null, those that fit the machine are opened.
  WhyNoOperator why_no_operator = nullptr;     // Null if all clients count as operators.
};

}  // namespace troupe
