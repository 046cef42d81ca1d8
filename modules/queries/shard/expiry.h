// Expiry: erases the actors of one worker that have had no call for the `expire_after` of their
// type (README.md, P6.31).
//
// Used on the worker's event loop.
#pragma once

#include <map>
#include <optional>

#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/queries/shard/write_gaps.h"

namespace troupe {

class Expiry {
 public:
  Expiry(WorkerSelf& self, LocalShards& local_shards);

  void Tick(absl::Time now);

 private:
  kj::Promise<std::optional<ActorId>> Step(const ActorType& type, ServingShard& shard,
                                           const ActorId& from);
  std::optional<ActorId> Expire(const ActorType& type, ServingShard& shard, const IdRange& range);

  WorkerSelf& self_;
  LocalShards& local_shards_;
  std::map<uint64_t, absl::Time> next_walks_;  // By type. Infinite while a walk runs.
  std::map<uint64_t, WriteGaps> gaps_;         // By type.
};

}  // namespace troupe
