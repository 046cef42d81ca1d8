// The cluster map as gossip shows it. The map itself may not say yet that a node has died or was
// restarted, so nothing that gives up a replica of a shard may rely on it alone.
#pragma once

#include "troupe/membership/gossip/swim.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns true if the node's process is this one, or gossip shows it as alive.
inline bool SeemsToRun(const Self& self, const Swim& swim, const NodeEntry& node) {
  const auto member = swim.Find(node.name);
  return node.nonce == self.nonce ||
         (member && member->id.nonce == node.nonce && member->state == MemberState::kAlive);
}

// Returns `map` with each process marked down that does not seem to run. The shards stay as they
// are.
inline ClusterState SeenMap(const Self& self, const Swim& swim, ClusterState map) {
  for (NodeEntry& node : map.nodes) {
    if (node.state != NodeState::kLeft && !SeemsToRun(self, swim, node))
      node.state = NodeState::kDown;
  }
  return map;
}

}  // namespace troupe
