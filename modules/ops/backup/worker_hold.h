// WorkerHold: holds back the primaries of one worker for a cut, that of a backup or of an archive.
//
// Used on that worker's event loop. Rules: docs/protocol.md P6.23.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_self.h"

namespace troupe {

class WorkerHold {
 public:
  WorkerHold(const WorkerSelf& self, LocalShards& local_shards)
      : self_(self), local_shards_(local_shards) {}

  // Ends any other hold, whose cut is then void. This one ends by itself after `limit`.
  void Begin(uint64_t cut, absl::Duration limit);
  // Ends the hold, and returns how long it has lasted. Returns nothing if it was over already.
  std::optional<absl::Duration> Release(uint64_t cut);

  bool is_held() const { return cut_.has_value(); }
  // The shards that serve and are open, with their last batches. Empty unless is_held().
  const std::vector<std::pair<ShardId, Version>>& shards() const { return shards_; }

 private:
  void End();

  const WorkerSelf& self_;
  LocalShards& local_shards_;
  std::optional<uint64_t> cut_;
  std::vector<std::pair<ShardId, Version>> shards_;
  absl::Time since_;
  kj::Promise<void> limit_ = nullptr;
};

// Returns false for the rows that no copy of a shard needs.
bool IsWorthCopying(const ActorId& entry);

}  // namespace troupe
