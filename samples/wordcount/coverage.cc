#include "coverage.h"

#include <algorithm>

#include "troupe/membership/map/placement.h"

Coverage Cover(const troupe::ClusterState& map) {
  Coverage out;
  for (const auto& node : map.nodes) {
    if (node.state != troupe::NodeState::kUp) continue;
    ++out.up;
    out.primaries[node.name] = 0;
  }
  out.shards = map.shards.size();
  out.wanted_replicas = std::min<size_t>(
      map.config.replicas, troupe::CountHostingNodes(map, troupe::ReplicaNodes(map), 0));
  out.fewest_replicas = out.wanted_replicas;
  for (const auto& shard : map.shards) {
    size_t live = 0;
    for (auto replica : shard.isr) live += map.IsUp(replica);
    out.fewest_replicas = std::min(out.fewest_replicas, live);
    const auto* primary = map.FindBoot(shard.primary);
    if (shard.state != troupe::ShardState::kActive || primary == nullptr) continue;
    ++out.serving;
    ++out.primaries[primary->name];
  }
  return out;
}
