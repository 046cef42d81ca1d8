// ShardLoads: the load of each shard whose primary is on one worker, averaged over the last few
// measurements. Also has the shards that the worker has accepted from other nodes and still
// expects.
//
// Does no I/O and reads no clock. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/ops/load/load_meter.h"

namespace troupe {

using WorkerShare = int;  // A load, in thousandths of one worker's time.
inline constexpr WorkerShare kWholeWorker = 1000;

class ShardLoads {
 public:
  explicit ShardLoads(ReplicaId self) : self_(self) {}

  // Takes a new measurement. Returns the load of the whole worker in this measurement alone.
  WorkerShare Add(absl::Time now, const ClusterState& map, const LoadMeasurement& measured);
  // Counts `load` for a shard that is about to move to this worker. Other nodes then do not take
  // this worker for idle while the shard is on its way.
  void Expect(absl::Time now, ShardId shard, WorkerShare load);

  WorkerShare Of(ShardId shard) const;
  // Returns the load of all shards that the worker has or expects.
  WorkerShare Total(absl::Time now, const ClusterState& map) const {
    return TotalWithout(now, map, std::nullopt);
  }
  WorkerShare TotalWithout(absl::Time now, const ClusterState& map,
                           std::optional<ShardId> left_out) const;
  // Returns how much the last measurement was above the average. If the load of the worker is
  // rising, the average is too low by this amount.
  WorkerShare rise() const { return rise_; }
  // Returns the shards that have any load, in the order of their numbers.
  std::vector<ShardId> shards() const;

 private:
  struct Entry {
    double load = 0;
    // Until this time, the load is the one that the previous primary has measured.
    absl::Time expected_until = absl::InfinitePast();
  };
  bool Leads(const ClusterState& map, ShardId shard) const {
    return shard < map.shards.size() && map.shards[shard].primary == self_;
  }

  const ReplicaId self_;
  std::map<ShardId, Entry> entries_;
  WorkerShare rise_ = 0;
};

}  // namespace troupe
