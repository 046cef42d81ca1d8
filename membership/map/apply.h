// Apply(): computes the cluster map that follows from a command.
//
// Pure functions, so every voter gets the same map from the same commands. cluster_state.h has the
// commands. Rules: docs/protocol.md P1, P2.9 and P3.
#pragma once

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// The result of a command that is not refused. If `changed` is true, `state` is the new map, one
// version higher. Otherwise the old map already showed the command's effect, and `state` is the old
// map.
struct Applied {
  ClusterState state;
  bool changed = false;
};
// Applies a command to `state`. Errors: FailedPrecondition if the map is not as the command expects
// (the error message says what was found and what was expected); NotFound; PermissionDenied for a
// Join that would replace a live node or take its storage; InvalidArgument for a command that
// can never succeed. An example is the Join of a node whose types do not fit those of other
// nodes, or of a node with durable types but no storage (P1.7).
absl::StatusOr<Applied> Apply(const ClusterState& state, const Command& command);

// Like Apply(), but changes `state` itself, for a caller with a batch of commands. The version
// rises if the map has changed. After an error, the map is as it was. A command about one shard
// copies only that shard, which matters because a node's death or return causes commands for all
// shards.
//
// `base` is the map before the first command of the batch. No node may see the maps in between.
absl::Status ApplyInPlace(const ClusterState& base, ClusterState& state, const Command& command);

}  // namespace troupe
