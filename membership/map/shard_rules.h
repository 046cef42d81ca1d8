// Shard rules: functions that restore what must hold for every shard after any command
// (docs/protocol.md P3.7).
//
// Pure functions. A command changes the state of nodes, or directly sets the in-sync set or the
// primary of a shard. UpdateShards() then works out the consequences: which replicas have left,
// which can be elected, which becomes primary, and which shards are lost.
#pragma once

#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/placement.h"

namespace troupe {

// An epoch has two parts: the number of recoveries of the cluster, times this span, plus a counter.
// The counter begins at 1, and is raised to the time in milliseconds whenever a node restarts with
// a replica on disk. So a cluster that goes on from old disks does not reuse an epoch that a newer
// disk knows, and no two changes get the same version.
inline constexpr Epoch kEpochSpan = Epoch{1} << 44;

// Makes `replica` the shard's primary, in a new epoch. A new primary normally waits until the read
// leases (P4) of earlier primaries have expired. `no_wait` is the boot number of a process whose
// leases it need not wait for, because that process is proven dead or hands the shard over itself.
// Pass 0 if there is no such process.
void Elect(ShardEntry& shard, ReplicaId replica, Boot no_wait);

// Corrects the shards in `after`, which a command has just changed, so that the rules below hold.
// `no_wait` is passed to Elect() for every election that follows from the command. `isr` has the
// in-sync replicas of a shard, and `elr` the replicas that have left `isr` but can still be
// elected.
//
// - The sets of a shard contain only replicas that exist. Learners are on live nodes.
// - If a shard has a primary, all replicas in `isr` are alive, and the primary is one of them. If
//   the primary is gone, another live replica in `isr` is elected. If `isr` has no live replica, a
//   live replica in `elr` is elected.
// - If no replica can be elected, the sets stay and the shard has no primary. If no replica is
//   left, the shard is LOST.
// - Replicas that leave `isr` enter `elr` while `isr` is smaller than min_isr. `elr` is emptied
//   once a shard has a primary and min_isr replicas in sync. Replicas in `elr` whose nodes are up
//   become learners at once.
// - A durable replica that leaves `isr` or `learners` is `reserved`, unless its node leaves for
//   good or the shard has all its replicas without it.
// - isr_version rises with every change of `isr` and every election.
void UpdateShards(const ClusterState& before, ClusterState& after, Boot no_wait);
// Like UpdateShards(), after a command that has changed only the shard `id`, which was `before`.
void UpdateShard(ShardId id, const ShardEntry& before, ClusterState& after);

// Adjust min_isr, the number of replicas that must be in sync, for each shard set. This number
// depends on how many nodes host the set's actor types (P3.12). Call LowerMinIsr() before
// UpdateShards(), and RaiseMinIsr() after it.
void LowerMinIsr(ClusterState& state);
void RaiseMinIsr(ClusterState& state);

// Checks everything that must hold for a cluster map. Errors: InvalidArgument, which says what is
// wrong.
absl::Status Validate(const ClusterState& state);

}  // namespace troupe
