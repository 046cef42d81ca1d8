// Removal: decides whether the cluster can forget a node that is down (docs/protocol.md P2.14).
//
// Pure functions. The cluster map does not say for how long a node has been down. The coordinator
// knows that (evidence/absences.h).
#pragma once

#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns true if `node` is among the voters of `state`, or among the next voters.
bool Votes(const ClusterState& state, const std::string& node);
// Returns true if some shard could elect the replica of this process.
bool HasElectableReplica(const ClusterState& state, Boot boot);
// Returns true if some shard keeps a place for the replica of this process (ShardEntry::reserved).
bool HasReservedReplica(const ClusterState& state, Boot boot);
bool HasForkedReplica(const ClusterState& state, Boot boot);  // See ShardEntry::forked.
// Returns the number of shards that could have no primary without this process. `kept` says which
// shards to count.
enum class Kept : uint8_t { kOnDisk, kInMemory, kAnyhow };
size_t CountLastReplicas(const ClusterState& state, Boot boot, Kept kept = Kept::kAnyhow);

// If the min_isr of shard sets would fall without `node`, returns the lowest of their new values.
std::optional<uint32_t> LoweredMinIsr(const ClusterState& state, const NodeEntry& node);

// Call this when `newcomer` joins under a name that the map does not have. Sets
// NodeEntry::replaced of one down node with the same roles, if there is one.
void NoteReplacement(ClusterState& state, const Join& newcomer);

// Returns FailedPrecondition, with the reason, if the shards need `node`, which is down, or would
// be safer if it came back.
absl::Status CheckUnneeded(const ClusterState& state, const NodeEntry& node);

// Returns the next command on the way to `removal`: a step of the change that takes the node's vote
// away, and in the end `removal` itself. Returns an error at once if Apply() would refuse `removal`
// at the end. Only an operator may leave fewer than three voters.
absl::StatusOr<Command> NextStepOf(const RemoveNode& removal, const ClusterState& state);

}  // namespace troupe
