// BlobRepair: sees to it that each blob of this node has its replicas on the right nodes.
//
// The node offers its replica to the nodes on which the blob belongs, until they all have one. A
// node without room is replaced by the next node. If the blob does not belong on this node, the
// node then drops its replica. If a node knows that the blob is erased, this node erases it too.
//
// For the compute thread.
#pragma once

#include <deque>
#include <map>
#include <vector>

#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/node/wakeup.h"

namespace troupe {

class BlobRepair {
 public:
  // `access` must be that of a node, and outlive this object.
  explicit BlobRepair(BlobAccess& access);
  ~BlobRepair() noexcept {}

  Task<void> RunForEver();
  void Offer(Id128 id);  // Plans to offer a replica.
  // Call this when a writer has stored a new blob on this node. Queues the blob, to offer it to the
  // other nodes that should store it. Does nothing if the writer has evidently chosen the right
  // nodes: the blob belongs here, and `layout` (BlobLayoutOf() of the writer's cluster map) equals
  // that of this node's map.
  void OnPut(const BlobInfo& info, uint64_t layout);
  void OnMap();
  // Hands this node's blobs over before it shuts down. Resolves when other UP nodes have all of
  // them. Keeps trying while those nodes refuse a blob, or while this node is marked
  // down. The node keeps its files, because it may come back.
  Task<void> Drain();

 private:
  // Tracks one blob during one repair round: the offer that goes to other nodes, and their answers.
  struct Case {
    BlobOffer offer;
    absl::Time announced_at;  // Its value in the store when the round began.
    size_t offers = 0;
    size_t confirmed = 0;  // By nodes that have a replica.
    bool belongs_here = false;
    bool lacks_places = false;  // So many nodes have refused the blob that too few are left.
    bool maps_differ = false;
    bool erased = false;
  };

  struct Target {
    Case* offered;
    bool only_asks;
  };
  using Targets = std::map<const NodeEntry*, std::vector<Target>>;  // In the order of the map.

  void OfferAll();
  Task<bool> Round();
  bool NeedsAnotherRound(const Case& done);
  void Plan(const ClusterState& map, Case& next, Targets& targets);
  Task<void> Send(const NodeEntry& node, const std::vector<Target>& targets, uint64_t map_version);

  BlobAccess& access_;
  uint64_t layout_;
  absl::Time offer_all_at_;
  std::deque<Id128> queue_;
  // The replicas in `queue_` and in the present round, each with the nodes that have refused it.
  std::map<Id128, std::vector<Boot>> open_;
  Wakeup wakeup_;
};

}  // namespace troupe
