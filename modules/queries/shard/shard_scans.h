// ShardScans: answers the ScanRequests (queries.capnp) for the shards of one worker.
//
// Used on the worker's event loop. The requests wait in one queue, and the loop reads its sockets
// before each. So a call waits for at most one request, however many queries run.
#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"

namespace troupe {

// One step of a scan ends after so many entries, or bytes of state that it reads. That takes about
// 0.2 ms.
inline constexpr size_t kScannedAtOnce = 256;
inline constexpr size_t kScannedBytesAtOnce = 256 << 10;
inline constexpr size_t kReadBytesAtOnce = 24 << 10;  // From the disk. About so many small actors.

class ShardScans {
 public:
  explicit ShardScans(const WorkerParts& worker)
      : self_(worker.self), local_shards_(worker.local_shards), slice_(worker.slice) {}

  void Add(ShardId shard, kj::Own<InboundCall> call);

 private:
  bool HasCalls() const;
  void RunSoon();
  void Run(ShardId shard, kj::Own<InboundCall> call);

  WorkerSelf& self_;
  LocalShards& local_shards_;
  const TurnSlice& slice_;
  std::deque<std::pair<ShardId, kj::Own<InboundCall>>> waiting_;
  bool scheduled_ = false;
};

}  // namespace troupe
