// NewerProgramSearch: finds a replica that has a newer program than this primary, for actors that
// cannot run without one. The shard then moves to that replica.
//
// Does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <map>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class NewerProgramSearch {
 public:
  // Searches for a newer version of the actor type `type`, for the next kAwaitsNewerFor.
  void Add(absl::Time now, uint64_t type);

  absl::Time next_try() const { return next_try_; }  // When Try() must be called.
  // Returns the in-sync replica to which `self` should move the shard, or 0.
  ReplicaId Try(absl::Time now, const ClusterState& map, ShardId shard, ReplicaId self);
  void OnMoveBegun(absl::Time now);

 private:
  std::map<uint64_t, absl::Time> until_;  // When the search ends, for each type.
  absl::Time next_try_ = absl::InfiniteFuture();
};

}  // namespace troupe
