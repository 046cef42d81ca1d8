// LogMapChanges: logs the differences between two cluster maps that matter to an operator.
#pragma once

#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/log.h"

namespace troupe {

// `before` is null if `map` is the first map of this process.
void LogMapChanges(const Log& log, const SharedMap& before, const ClusterState& map);

}  // namespace troupe
