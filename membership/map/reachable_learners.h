// PlanReachableLearners: chooses nodes for new replicas of a shard (learners), if the shard's
// primary cannot reach the nodes that the coordinator chose.
//
// The network may be split into two parts while the coordinator still reaches both. The coordinator
// then sees all nodes as alive, and may choose learners that the shard's primary cannot reach. Pure
// function; docs/protocol.md P3.22.
#pragma once

#include <functional>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns the AddLearner commands that node `self` should propose. Looks at the shards that have
// their primary on `self` and too few replicas in sync. If `self` cannot reach enough replicas of
// such a shard, adds learners on nodes that `self` can reach. Skips shards without any learner,
// because the coordinator adds the first ones.
std::vector<Command> PlanReachableLearners(
    const ClusterState& state, ReplicaId self,
    const std::function<bool(const NodeEntry& node)>& reaches);

}  // namespace troupe
