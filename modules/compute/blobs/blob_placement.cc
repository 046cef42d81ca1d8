#include "troupe/compute/blobs/blob_placement.h"

#include <algorithm>
#include <set>

#include "node/jobs.capnp.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/membership/map/placement.h"

namespace troupe {

std::vector<const NodeEntry*> BlobPlaces(const ClusterState& map, const Blob& blob) {
  std::vector<std::pair<uint64_t, const NodeEntry*>> scored;
  for (const NodeEntry* node : ComputeNodes(map)) {
    if (!CanStoreBlob(*node, blob)) continue;
    const uint64_t score = PlacementScore(static_cast<ShardId>(blob.id.hi), node->name);
    scored.emplace_back(node->boot == blob.home ? 0 : ~score, node);
  }
  std::ranges::sort(scored);
  std::vector<const NodeEntry*> places, later;
  std::set<std::string_view> zones;
  for (const auto& [score, node] : scored) {
    (node->zone.empty() || zones.insert(node->zone).second ? places : later).push_back(node);
  }
  places.insert(places.end(), later.begin(), later.end());
  return places;
}

std::vector<const NodeEntry*> BlobSources(const ClusterState& map, const Blob& blob) {
  auto sources = BlobPlaces(map, blob);
  for (const auto& node : map.nodes) {
    if (node.state == NodeState::kDraining && RunsProgram(node) && CanStoreBlob(node, blob)) {
      sources.push_back(&node);
    }
  }
  return sources;
}

uint64_t BlobLayoutOf(const ClusterState& map) {
  uint64_t layout = 0;
  for (const NodeEntry* node : ComputeNodes(map)) {
    layout +=
        PlacementScore(static_cast<ShardId>(node->boot + (node->readmissions << 20)), node->name);
  }
  return layout;
}

}  // namespace troupe
