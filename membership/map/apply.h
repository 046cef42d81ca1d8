// ApplyInPlace(): Apply() for a caller that has many commands for one cluster map.
#pragma once

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Does to `state` what Apply() does to a copy of it, and has the same errors. The version of
// `state` rises if the map has changed. After an error, the map is as it was. A command about one
// shard copies and corrects only this shard: when a node dies or returns, each shard has such
// commands. `base` is the map before the first command. No node may see the maps in between.
absl::Status ApplyInPlace(const ClusterState& base, ClusterState& state, const Command& command);

}  // namespace troupe
