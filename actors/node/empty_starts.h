// Finds the LOST shards that start again without an operator (docs/protocol.md P3.21).
//
// Does no I/O and reads no clock. The node of the coordinator proposes the commands.
#pragma once

#include <vector>

#include "troupe/actors/registry.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns a command for each LOST shard whose types all start empty, or have no state. A type that
// `registry` does not know may have state, unless it is retired.
std::vector<Recover> ShardsThatStartEmpty(const ClusterState& map, const Registry& registry);

}  // namespace troupe
