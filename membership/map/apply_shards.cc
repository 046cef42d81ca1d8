// The commands about shards: their replicas, their primaries, and lost shards.

#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe::apply {

absl::StatusOr<ShardEntry*> Change::FindShard(ShardId id) {
  if (id < after_.shards.size()) return &after_.shards[id];
  return absl::NotFoundError(
      absl::StrCat("there is no shard ", id, ", only 0..", after_.shards.size() - 1));
}

absl::StatusOr<ShardEntry*> Change::FindActive(ShardId id, Epoch epoch) {
  absl::StatusOr<ShardEntry*> shard = FindShard(id);
  if (!shard.ok()) return shard;
  if ((*shard)->epoch != epoch) {
    return Refused("shard ", id, " is in epoch ", (*shard)->epoch, ", expected ", epoch);
  }
  if ((*shard)->state != ShardState::kActive) return Refused("shard ", id, " has no primary");
  return shard;
}

Result Change::operator()(const AlterIsr& c) {
  if (c.isr.size() > kIsrMax || !IsReplicaSet(c.isr)) {
    return Invalid("the isr wanted for shard ", c.shard, " is not a sorted set of at most ",
                   kIsrMax, " replicas");
  }
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.primary != c.primary) {
    return Refused("shard ", c.shard, " has primary ", shard.primary, ", expected ", c.primary);
  }
  if (shard.isr_version == c.isr_version + 1 && shard.isr == c.isr) return Outcome::kAlreadySo;
  if (shard.isr_version != c.isr_version && !Mutated(kAlterWithoutCompare)) {
    return Refused("shard ", c.shard, " is at isr_version ", shard.isr_version, ", expected ",
                   c.isr_version);
  }
  // If the command asks for the in-sync set that the shard has already, only raise isr_version. A
  // primary sends such a command to cancel an earlier AlterIsr that may still be in flight. That
  // one expects the old isr_version, so it will fail.
  if (shard.isr == c.isr) shard.isr_version = c.isr_version + 1;
  if (!Contains(c.isr, c.primary)) {
    return Invalid("the isr wanted for shard ", c.shard, " lacks its primary ", c.primary);
  }
  for (ReplicaId replica : Difference(c.isr, shard.isr)) {
    const bool may_join = Contains(shard.learners, replica) && before_.IsUp(replica);
    if (!may_join && !Mutated(kIsrTakesAnyone)) {
      return Refused("replica ", replica, " of shard ", c.shard,
                     " is not a learner on a node that is up");
    }
  }
  shard.isr = c.isr;
  return Outcome::kChanged;
}

Result Change::operator()(const AddLearner& c) {
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (Contains(shard.isr, c.replica) || Contains(shard.learners, c.replica))
    return Outcome::kAlreadySo;
  const ReplicaNodes replica_nodes(before_);
  if (!replica_nodes.IsUp(c.replica))
    return Refused("replica ", c.replica, " is on no node that is up");
  if (replica_nodes.TypesAt(c.replica, c.shard) == 0) {
    return Refused("node ", replica_nodes.Node(c.replica)->name, " hosts no types of role ",
                   Describe(before_.roles[before_.RoleOf(c.shard)]),
                   ": it takes no replica of shard ", c.shard);
  }
  if (shard.learners.size() >= kReplicasMax) {
    return Refused("shard ", c.shard, " has ", kReplicasMax, " learners already");
  }
  Insert(shard.learners, c.replica);
  return Outcome::kChanged;
}

Result Change::operator()(const RemoveLearner& c) {
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (!Contains(shard.learners, c.replica)) return Outcome::kAlreadySo;
  Erase(shard.learners, c.replica);
  return Outcome::kChanged;
}

Result Change::operator()(const MovePrimary& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (c.above > UINT64_MAX / 2) return Invalid("no replica can know the epoch ", c.above);
  const Epoch known = std::max(c.epoch, c.above);
  bool moved = shard.state == ShardState::kActive && shard.epoch == known + 1 &&
               shard.no_wait == c.from && shard.primary != c.from &&
               (c.to == 0 || shard.primary == c.to);
  if (moved && c.from != 0) return Outcome::kAlreadySo;
  found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  if (shard.primary != c.from || shard.isr_version != c.isr_version) {
    return Refused("shard ", c.shard, " has primary ", shard.primary, " at isr_version ",
                   shard.isr_version, ", expected ", c.from, " at ", c.isr_version);
  }
  if (c.to == c.from) return Invalid("the primary of shard ", c.shard, " moves to itself");
  ReplicaNodes replica_nodes(before_);
  ReplicaId to = c.to;
  if (to == 0) {
    ReplicaSet others = shard.isr;
    Erase(others, c.from);
    to = replica_nodes.Elect(c.shard, others);
    if (!replica_nodes.IsUp(to)) to = replica_nodes.Elect(c.shard, shard.elr);
  }
  // The disk of a draining node may be the only one with all acknowledged batches (P3.27).
  const bool needed = c.to != 0 && replica_nodes.IsAlive(to) && before_.IsDurable(c.shard);
  if (!(replica_nodes.IsUp(to) || needed) ||
      !(Contains(shard.isr, to) || Contains(shard.elr, to))) {
    return Refused("shard ", c.shard, " has no electable replica ", c.to, " on a node that is up");
  }
  if (!Contains(shard.isr, to)) {
    if (IsBlocked(before_, to)) return Refused("replica ", to, " is blocked");
    // The new primary comes from `elr`: the replicas that have left the in-sync set `isr`, but can
    // still be elected. It is now the only replica in `isr`. The replicas that were there move to
    // `elr`, so that they can be elected later.
    shard.elr = Union(shard.isr, shard.elr);
    shard.isr = {to};
  }
  shard.epoch = std::max(shard.epoch, known);
  Elect(shard, to, c.from);
  return Outcome::kChanged;
}

Result Change::operator()(const Recover& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.lineage == c.lineage + 1) return Outcome::kAlreadySo;
  if (shard.lineage != c.lineage || shard.state != ShardState::kLost) {
    return Refused("shard ", c.shard, " is of lineage ", shard.lineage, " and ",
                   shard.state == ShardState::kLost ? "lost" : "not lost", ", expected lost in ",
                   c.lineage);
  }
  std::vector<ReplicaId> chosen =
      ChooseNodesForReplicas(before_, ReplicaNodes(before_), c.shard, {}, 1);
  if (chosen.empty())
    return Refused("no node that is up hosts types of role ",
                   Describe(before_.roles[before_.RoleOf(c.shard)]), " to hold shard ", c.shard);
  shard.lineage += 1;
  shard.isr = chosen;
  Elect(shard, chosen.front(), 0);
  return Outcome::kChanged;
}

Result Change::operator()(const DeclareLost& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.lineage != c.lineage || shard.epoch != c.epoch) {
    return Refused("shard ", c.shard, " is of lineage ", shard.lineage, " in epoch ", shard.epoch,
                   ", expected ", c.lineage, " in ", c.epoch);
  }
  if (shard.state == ShardState::kLost) return Outcome::kAlreadySo;
  if (shard.state != ShardState::kNoPrimary) return Refused("shard ", c.shard, " has a primary");
  shard.isr.clear();
  shard.elr.clear();
  shard.learners.clear();
  shard.state = ShardState::kLost;
  shard.isr_version += 1;
  return Outcome::kChanged;
}

}  // namespace troupe::apply
