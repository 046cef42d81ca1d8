// NodeLimits: what the node around it gives the compute thread.
#pragma once

#include <cstdint>
#include <memory>

#include "troupe/actors/authorizer.h"
#include "troupe/compute/blob_files.h"

namespace troupe {

struct NodeLimits {
  const Authorizer* authorizer = nullptr;      // Null if clients may do everything.
  uint64_t memory_bytes = 0;                   // The budget of the whole process. 0: there is none.
  std::shared_ptr<BlobFiles> files = nullptr;  // If null, those that fit the machine are opened.
};

}  // namespace troupe
