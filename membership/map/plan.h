// Plans: the next steps that give the cluster its voters and replicas back, and that spread the
// primaries evenly. balance.h plans the moves of whole replicas.
//
// Pure functions of one cluster map. A plan has no memory: the caller proposes its commands, and
// plans again with the next map. Rules: docs/protocol.md P2.6 and P3.
#pragma once

#include <functional>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Plans at most `limit` repairs for the coordinator, the most urgent first. First comes the next
// step towards the right number of voters (1, 3 or 5), if one is due. Next comes an AddLearner for
// each missing replica that some node can take. A reserved replica does not count as missing. Last
// comes a RemoveLearner for each learner whose node is not up, and for each needless one on a disk
// that is nearly full.
std::vector<Command> PlanRepairs(const ClusterState& state, size_t limit);
// Returns the AddLearner commands that node `self` should propose. Looks at the shards that have
// their primary on `self` and too few replicas in sync. If `self` cannot reach enough replicas of
// such a shard, adds learners on nodes that `self` can reach. Skips shards without any learner,
// because the coordinator adds the first ones.
//
// This is for a partial network partition, in which the coordinator still reaches both sides. It
// then sees all nodes as alive, and may choose learners that the primary cannot reach (P3.22).
std::vector<Command> PlanReachableLearners(
    const ClusterState& state, ReplicaId self,
    const std::function<bool(const NodeEntry& node)>& reaches);

// A planned move of a shard's primary from one node to another.
struct WantedMove {
  ShardId shard;
  ReplicaId from;
  ReplicaId to;
};
// Plans moves of primaries: first away from draining nodes and from builds that keep crashing;
// then, if no shard lacks replicas, away from nodes with too many primaries. The new primary is an
// in-sync replica on a node that has fewer primaries and hosts at least as many actor types
// (P3.16). The present primary proposes the MovePrimary command itself. With a `leaver`, plans only
// the moves of all that node's primaries.
std::vector<WantedMove> PlanMoves(const ClusterState& state, size_t limit, ReplicaId leaver = 0);

}  // namespace troupe
