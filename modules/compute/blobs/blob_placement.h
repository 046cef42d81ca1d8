// Says which nodes store a blob. Everybody calculates that from the blob's id and the cluster map,
// so there is no list of blobs.
//
// Pure functions. Returned pointers are valid as long as the map.
// Source: Thaler and Ravishankar, "Using name-based mappings to increase hit rates", 1998.
#pragma once

#include <vector>

#include "troupe/compute/blob.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// The lowest bit of a blob's id says whether the blob is durable, because readers have only the
// Blob, and must find the same nodes as the writer.
inline constexpr uint64_t kDurableBlobBit = 1;
inline bool IsDurableBlob(const Blob& blob) { return (blob.id.lo & kDurableBlobBit) != 0; }
// Returns false if the blob is durable and the node has no data directory.
inline bool CanStoreBlob(const NodeEntry& node, const Blob& blob) {
  return !IsDurableBlob(blob) || !node.storage.IsZero();
}

// Returns all nodes that can store the blob, best first. A blob with n replicas belongs on the
// first n. The node `blob.home` comes first, then one node from each other zone, then the rest.
std::vector<const NodeEntry*> BlobPlaces(const ClusterState& map, const Blob& blob);
// Returns all nodes that may have the blob: BlobPlaces(), and then the nodes that drain.
std::vector<const NodeEntry*> BlobSources(const ClusterState& map, const Blob& blob);
// Returns a hash of what decides the placement of blobs in `map`. Two maps with the same hash place
// all blobs on the same nodes.
uint64_t BlobLayoutOf(const ClusterState& map);

}  // namespace troupe
