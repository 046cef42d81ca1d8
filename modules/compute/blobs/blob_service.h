// BlobService: stores this node's replicas of blobs, serves them, and does the work of Blobs for
// the threads of this node.
#pragma once

#include <memory>

#include "troupe/compute/blobs.h"
#include "troupe/compute/node/blob_backend.h"
#include "troupe/compute/node/compute_loop.h"

namespace troupe {

class BlobService : public NodeService, public BlobBackend {};

// `loop` must outlive the service.
std::unique_ptr<BlobService> StartBlobService(ComputeLoop& loop);

}  // namespace troupe
