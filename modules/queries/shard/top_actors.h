// TopActors: finds the busiest and the largest actors and the slowest methods of one worker.
//
// Used on the worker's event loop. Turns are sampled. Sizes come from a walk through the stores,
// which only runs while somebody asks, and then for a tenth of the time.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_status.h"

namespace troupe {

class TopActors {
 public:
  explicit TopActors(const WorkerParts& worker)
      : self_(worker.self), local_shards_(worker.local_shards), times_(worker.times) {}

  void OnTurn(const ActorId& actor) {
    if (--until_sample_ == 0) Sample(actor);
  }
  void Tick(absl::Time now);
  void AddTo(std::vector<TopEntry>& top) const;

 private:
  void Sample(const ActorId& actor);
  void EndWindow(absl::Time now);
  std::optional<ActorId> Measure(ServingShard& shard, const ActorId& from);

  WorkerSelf& self_;
  LocalShards& local_shards_;
  absl::flat_hash_map<uint64_t, CallTimes>& times_;

  absl::Time window_began_ = self_.Now();
  uint64_t stride_ = 1;  // So many turns are one sample, on average.
  uint64_t until_sample_ = 1;
  uint64_t jitter_ = 0;
  size_t sample_count_ = 0;
  absl::flat_hash_map<ActorId, uint32_t> samples_;
  std::vector<TopEntry> busiest_;
  std::deque<std::vector<TopEntry>> slowest_;  // Of the last windows.

  mutable absl::Time asked_ = absl::InfinitePast();
  absl::Time next_walk_ = absl::InfinitePast();       // Infinite while a walk runs.
  absl::flat_hash_map<ActorId, uint64_t> row_bytes_;  // Of the shard that the walk is in.
  std::vector<TopEntry> measured_;                    // By the running walk.
  std::vector<TopEntry> largest_;
};

}  // namespace troupe
