// ShardView: the parts of the cluster map that one replica of a shard needs.
//
// All values come from one ClusterState, and so from the same version of the map (P3.5).
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/placement.h"

namespace troupe {

struct ShardView {
  uint64_t map_version = 0;
  ShardEntry entry;
  uint32_t min_isr = 1;
  // How many nodes are members. If there are several, a primary without other in-sync replicas may
  // answer only if the voters have lately confirmed that it is still the primary (P3.13).
  uint32_t nodes = 1;
  ReplicaSet up;               // Replicas of this shard whose node is in state kUp.
  ReplicaSet alive;            // Replicas of this shard whose node is up or draining.
  bool lacks_replica = false;  // This replica can be elected, and another one may return (P3.30).
  bool keeps_forks = false;    // The shard is durable, and the format level allows P3.34.
  bool keeps_losses = false;   // The format level lets a shard serve with holes (P3.31).
  ReplicaSet old_programs;     // Replicas whose programs do not know MendRequest.
  bool self_up = false;        // The node of this process is up or draining.

  // The storage ids of the replicas on disks that cannot be elected (P3.31).
  std::map<ReplicaId, Id128> storage_of_unelectable;

  // True if the map has a place for the replica, so that its node keeps it.
  static bool Lists(const ShardEntry& entry, ReplicaId replica);
  // True if the replica may become an in-sync replica, or primary by a move, because its node is in
  // state kUp.
  bool IsUp(ReplicaId replica) const;
  // True if the replica may be elected as primary, because its node is up or draining.
  bool IsAlive(ReplicaId replica) const;
};

// Returns what the cluster map `state` says about `shard`, for the replica `self`. `shard` must be
// less than state.shards.size().
ShardView ViewOf(const ClusterState& state, ShardId shard, ReplicaId self);

ReplicaSet Without(const ReplicaSet& set, ReplicaId replica);

}  // namespace troupe
