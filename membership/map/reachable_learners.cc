#include "troupe/membership/map/reachable_learners.h"

#include <algorithm>

#include "troupe/membership/map/placement.h"

namespace troupe {

std::vector<Command> PlanReachableLearners(
    const ClusterState& state, ReplicaId self,
    const std::function<bool(const NodeEntry& node)>& reaches) {
  std::vector<Command> plan;
  const ReplicaNodes replica_nodes(state);
  const auto reached = [&](ReplicaId replica) {
    return replica == self ||
           (replica_nodes.IsUp(replica) && reaches(*replica_nodes.Node(replica)));
  };
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    const size_t needed = state.min_isr(id);
    if (shard.primary != self || shard.isr.size() >= needed) continue;
    if (shard.learners.empty()) continue;  // The coordinator adds the first learners.
    const ReplicaSet present = Union(shard.isr, shard.learners);
    const auto have = static_cast<size_t>(std::count_if(present.begin(), present.end(), reached));
    if (have >= needed) continue;
    std::vector<ReplicaId> learners =
        ChooseNodesForReplicas(state, replica_nodes, id, present, state.nodes.size());
    std::erase_if(learners, [&](ReplicaId learner) { return !reached(learner); });
    learners.resize(std::min(learners.size(), needed - have));
    for (ReplicaId learner : learners) plan.push_back(AddLearner{id, shard.epoch, learner});
  }
  return plan;
}

}  // namespace troupe
