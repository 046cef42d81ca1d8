// Replica sets and placement: sorted sets of replicas, and the choice of nodes for replicas,
// primaries and voters.
//
// Pure functions. Nodes are ranked by a rendezvous hash. So all nodes make the same choice, shards
// are spread evenly, and few replicas move when nodes come and go (docs/protocol.md P2.9).
#pragma once

#include <cstddef>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

using ReplicaSet = std::vector<ReplicaId>;  // Sorted, no duplicates.

bool Contains(const ReplicaSet& set, ReplicaId replica);
void Insert(ReplicaSet& set, ReplicaId replica);
void Erase(ReplicaSet& set, ReplicaId replica);
ReplicaSet Union(const ReplicaSet& a, const ReplicaSet& b);
ReplicaSet Difference(const ReplicaSet& a, const ReplicaSet& b);
// Returns true if `set` is sorted, without duplicates and without 0.
bool IsReplicaSet(const ReplicaSet& set);

// Returns the rendezvous (highest random weight) score of a node for a shard. All placement of
// shards is based on this score.
// Source: Thaler and Ravishankar, "Using name-based mappings to increase hit rates", 1998.
uint64_t PlacementScore(ShardId shard, std::string_view node);

// Finds the node of a shard replica in one ClusterState, by boot number. The ClusterState must
// outlive this object and must not change meanwhile.
class ReplicaNodes {
 public:
  explicit ReplicaNodes(const ClusterState& state);

  // Returns the node of a replica. A replica is identified by the boot number of its node. Returns
  // null if no node has this boot number now, or if the node has left.
  const NodeEntry* Node(ReplicaId replica) const;
  bool Exists(ReplicaId replica) const { return Node(replica) != nullptr; }
  bool IsUp(ReplicaId replica) const;
  bool IsAlive(ReplicaId replica) const;  // True if the node is up or draining.
  // Returns true if the shard is durable, and the disk of the replica's node is nearly full.
  bool LacksRoom(ReplicaId replica, ShardId shard) const;
  // Returns true if the node runs a build that has crashed twice within an hour, while a node with
  // another build of the same actor types was running. That is what a bad update looks like. Such a
  // node keeps its replicas and its vote, but is a primary only where no other node can be (P8.6).
  bool KeepsCrashing(ReplicaId replica) const;
  // Returns how many actor types of the shard's set the replica's node hosts. A node that hosts
  // none of them gets no replica of the shard.
  size_t TypesAt(ReplicaId replica, ShardId shard) const;
  // Returns true if the replica's node has an older schema than that of the shard's primary. To
  // even out the load, the shard must not move there, because some of its actors might stop (P6.8).
  bool IsOlderThanPrimary(ReplicaId replica, ShardId shard) const;

  // Returns the replica to elect as primary among `candidates`; 0 if none is on a live node.
  // Prefers `up` nodes to draining ones, then nodes that host actor types of the shard's set and do
  // not keep crashing, then those with more of these types (P3.16), then the node with the higher
  // PlacementScore(). A primary on a draining node is better than none.
  ReplicaId Elect(ShardId shard, const ReplicaSet& candidates) const;

 private:
  struct At {
    const NodeEntry* node;
    std::vector<size_t> types;  // How many actor types of each shard set the node hosts.
    bool keeps_crashing = false;
  };
  const ClusterState& state_;
  absl::flat_hash_map<ReplicaId, At> by_boot_;  // Never iterated, because its order is random.
};

// Returns true if the shard could have no primary without `replica`: no other replica in `isr` or
// `elr` is on a live node.
bool IsLastReplica(const ShardEntry& shard, const ReplicaNodes& replica_nodes, ReplicaId replica);

// Returns at most `count` nodes that are up, host actor types of the shard's set, and have no
// replica in `present`. Nodes whose disks have room come first, then those in zones without a
// replica, then those with the higher PlacementScore().
std::vector<ReplicaId> ChooseNodesForReplicas(const ClusterState& state,
                                              const ReplicaNodes& replica_nodes, ShardId shard,
                                              const ReplicaSet& present, size_t count);

// Returns how many nodes can hold replicas of a set's shards now: nodes that are up and host actor
// types of the set.
size_t CountHostingNodes(const ClusterState& state, const ReplicaNodes& replica_nodes, size_t role);
// Returns, for each shard set, how many replicas each shard of the set should have.
std::vector<size_t> ReplicasWanted(const ClusterState& state, const ReplicaNodes& replica_nodes);

// Appends a shard set and spreads its shards over the nodes that host its actor types. Without
// such nodes the shards are LOST.
void AddRole(ClusterState& state, RoleEntry set);

// Returns the voter id of a node: its storage id if it has one, else the nonce of its process.
VoterId VoterOf(const std::string& node, const Id128& nonce, const Id128& storage);
VoterId VoterOf(const NodeEntry& node);

// Returns the voters that the cluster should have, sorted: one voter for one or two nodes, three
// voters for three or four nodes, and five voters for more nodes (P2.6). Prefers nodes that are up
// and vote already. In a cluster with durable types, only nodes with a data directory count.
// Returns `state.voters` if nothing can be improved.
std::vector<VoterId> WantedVoters(const ClusterState& state);

// Returns true if no change of the voters is under way or due. Then the cluster has the right
// number of voters, and each voter is the current process of its node. In a cluster of three or
// more nodes, any one node may then fail and a majority is left.
bool VotersAreWhole(const ClusterState& state);

}  // namespace troupe
