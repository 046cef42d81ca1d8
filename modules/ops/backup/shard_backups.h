// ShardBackups: answers the requests of `troupe backup` and `troupe restore` (export.capnp) for the
// shards of one worker.
//
// Used on that worker's event loop.
#pragma once

#include <map>

#include "troupe/actors/node/local_shard.h"
#include "troupe/actors/node/worker_self.h"
#include "troupe/ops/backup/shard_export.h"

namespace troupe {

class ShardBackups {
 public:
  explicit ShardBackups(const WorkerSelf& self) : self_(self) {}

  void Export(LocalShard& shard, kj::Own<InboundCall> call);
  void Import(LocalShard& shard, kj::Own<InboundCall> call);
  void ForgetUnused(absl::Time now);

 private:
  const WorkerSelf& self_;
  std::map<ShardId, ShardExport> exports_;
  absl::Time asked_ = absl::InfiniteFuture();  // The time of the last request.
};

}  // namespace troupe
