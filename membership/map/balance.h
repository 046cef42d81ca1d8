// Balance: plans which replicas of shards move to other nodes, so that every node has its share.
//
// Pure functions of one cluster map (docs/protocol.md P3.20). A replica moves in two steps, and the
// map shows how far the move is. First the new node gets an extra replica, a learner. Once the
// learner is in sync, the replica on the fullest node is removed. Replicas that are missing are
// added by PlanRepairs(), not here. Repairs come first: their learners count towards the limit of
// replicas that a node receives at a time.
#pragma once

#include <cstddef>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// One replica of a shard that moves from one node to another.
struct ReplicaMove {
  ShardId shard = 0;
  ReplicaId from = 0;  // The replica to remove once `to` is in sync.
  ReplicaId to = 0;    // The new replica, while it receives the state. Then 0.
  friend bool operator==(const ReplicaMove&, const ReplicaMove&) = default;
};

struct Balance {
  std::vector<ReplicaMove> under_way;
  // The commands that the coordinator should propose next, to begin or finish moves.
  std::vector<Command> commands;
  size_t missing = 0;  // About how many replicas must still move after these commands.
};

// Plans the next steps that spread the replicas evenly over the nodes. `at_once` limits how many
// replicas a node receives at a time, and how many it sends at a time as the primary of the shards.
// Plans no commands if the replicas are spread evenly enough.
Balance PlanBalance(const ClusterState& state, size_t at_once);

}  // namespace troupe
