// Hosted types: which actor types nodes host, and which nodes fit into one cluster.
//
// Pure functions. A node that hosts types of a shard set may become the primary of any shard of
// the set. So if two nodes host types of the same shard set, one of them must host all types of the
// set that the other hosts. A rolling upgrade that only adds types, or only drops types, keeps to
// this rule (docs/protocol.md P1.7). All lists of types are sorted by id.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

std::vector<uint64_t> IdsOf(const std::vector<HostedType>& types);

// Returns NodeEntry::schema_ranks for a node that hosts `types`.
std::vector<uint64_t> SchemaRanksOf(const std::vector<HostedType>& types);
// Returns true if `node` has an older schema than `other` of some type that both host. It may then
// be unable to run actors that `other` has saved (P6.8).
bool HasOlderSchema(const NodeEntry& node, const NodeEntry& other);
// Returns a node that is up and has the newest schema of `type`. Returns null if all such nodes
// have the same.
const NodeEntry* FindNodeWithNewestSchema(const ClusterState& state, uint64_t type);
// Returns the types of `node` of which another member has a newer schema. Members that are down
// count, because they may come back.
std::vector<uint64_t> OutdatedTypesOf(const ClusterState& state, std::string_view node);
// Returns the in-sync replica that should take over a shard whose primary cannot run an actor of
// `type`: the one with the newest schema of it. Returns 0 if none is newer than the primary.
ReplicaId FindNewerReplica(const ClusterState& state, ShardId shard, uint64_t type);

// Returns true if nodes with these actor types fit into one cluster: in each shard set that
// occurs in both lists, one list has all types of the other.
bool Fit(const std::vector<HostedType>& a, const std::vector<HostedType>& b);
// Returns the types that `node` hosts, with names and roles from `state`.
std::vector<HostedType> TypesOf(const ClusterState& state, const NodeEntry& node);

// Checks that a node's types are sorted, have names and are within the limits. Errors:
// InvalidArgument.
absl::Status CheckTypes(std::string_view node, const std::vector<HostedType>& types);

// Checks that a node with durable types has storage for them. Errors: InvalidArgument.
absl::Status CheckStorage(std::string_view node, const std::vector<HostedType>& types,
                          const Id128& storage);

// Checks that `types`, the actor types of node `name`, fit those of the other nodes in `state` that
// are up or draining (see Fit()), and the outlines in the cluster map. Errors: InvalidArgument,
// which says what differs and how to fix the problem.
absl::Status CheckFits(const ClusterState& state, std::string_view name,
                       const std::vector<HostedType>& types);
// Checks that the actor types of `node`, which is in `state` already, fit those of the other nodes.
absl::Status CheckFits(const ClusterState& state, const NodeEntry& node);

// Adds `types`, which must be checked before, to `state.types`. If `state.types` is then too long,
// drops the types that no member hosts. TakeTypesAndShardSets() also adds the shard sets that
// `types` need.
void TakeTypes(ClusterState& state, const std::vector<HostedType>& types);
void TakeTypesAndShardSets(ClusterState& state, const std::vector<HostedType>& types);

// Lists type names with their shard sets for a message, sorted and shortened: "Counter, Ledger (on
// disk), Trainer (gpu) and 7 more". Returns "nothing" for an empty list.
std::string ListTypes(const std::vector<HostedType>& types);
// Lists the live nodes that host the type, for errors: "n1, n2 and 5 more". May be empty.
std::string ListHostingNodes(const ClusterState& state, uint64_t type);

// Checks the list of types in a map, and that nodes host only types in this list. Errors:
// InvalidArgument.
absl::Status ValidateTypes(const ClusterState& state);

}  // namespace troupe
