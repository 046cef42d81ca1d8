// BlobBackend: does the work of Blobs (blobs.h). Clients, nodes and other threads of a node have
// different backends.
#pragma once

#include "kj/async.h"
#include "troupe/compute/blobs.h"

namespace troupe {

class BlobBackend {
 public:
  virtual ~BlobBackend() = default;
  virtual kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) = 0;
  virtual kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) = 0;
  virtual kj::Promise<void> Erase(Blob blob) = 0;
};

}  // namespace troupe
