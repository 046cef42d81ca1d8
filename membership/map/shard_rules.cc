#include "troupe/membership/map/shard_rules.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/membership_mutations.h"

namespace troupe {
namespace {

void KeepExisting(ReplicaSet& set, const ReplicaNodes& replica_nodes) {
  std::erase_if(set, [&](ReplicaId replica) { return !replica_nodes.Exists(replica); });
}

ReplicaSet Alive(const ReplicaSet& set, const ReplicaNodes& replica_nodes) {
  ReplicaSet alive;
  for (ReplicaId replica : set) {
    if (replica_nodes.IsAlive(replica)) alive.push_back(replica);
  }
  return alive;
}

// Leaves the shard without a primary until a node with one of its replicas comes back. The shard
// waits for the replicas in the in-sync set `isr`. If that set is empty, it is refilled from `elr`:
// former in-sync replicas that still have all acknowledged changes. If both are empty, the shard is
// LOST.
void Wait(ShardEntry& shard) {
  shard.primary = 0;
  shard.no_wait = 0;
  shard.state = ShardState::kNoPrimary;
  if (shard.isr.empty()) std::swap(shard.isr, shard.elr);
  if (!shard.isr.empty()) return;
  shard.state = ShardState::kLost;
  shard.learners.clear();
}

void UpdatePrimary(ShardId id, ShardEntry& shard, const ReplicaNodes& replica_nodes, Boot no_wait) {
  ReplicaSet alive = Alive(shard.isr, replica_nodes);
  if (!alive.empty()) {
    shard.isr = std::move(alive);
    if (!Contains(shard.isr, shard.primary)) {
      Elect(shard, replica_nodes.Elect(id, shard.isr), no_wait);
    }
    return;
  }
  ReplicaId heir = replica_nodes.Elect(id, shard.elr);
  if (heir == 0) return Wait(shard);
  shard.elr = Union(shard.isr, shard.elr);
  shard.isr = {heir};
  Elect(shard, heir, no_wait);
}

// Turns former in-sync replicas (`elr`) on `up` nodes into learners, which catch up with the
// primary. They are the best candidates, because they lack the fewest changes. This happens only
// when the replica enters `elr`, its node comes up, or a new epoch begins. If it happened after
// every command, the coordinator could never remove such a learner.
void LearnAgain(ShardId id, const ShardEntry& before, const ReplicaNodes& nodes_before,
                ShardEntry& shard, const ReplicaNodes& replica_nodes) {
  for (ReplicaId replica : shard.elr) {
    if (shard.learners.size() >= kReplicasMax) return;
    const bool was_there = Contains(before.elr, replica) && nodes_before.IsUp(replica);
    if (was_there && shard.epoch == before.epoch) continue;
    if (replica_nodes.IsUp(replica) && replica_nodes.TypesAt(replica, id) > 0 &&
        !Contains(shard.learners, replica)) {
      shard.learners = Union(shard.learners, {replica});
    }
  }
}

void UpdateShard(ShardId id, const ShardEntry& before, const ReplicaNodes& nodes_before,
                 ShardEntry& shard, const ReplicaNodes& replica_nodes, uint32_t min_isr,
                 Boot no_wait) {
  KeepExisting(shard.forked, replica_nodes);
  if (shard.state == ShardState::kLost) return;
  if (!shard.forked.empty()) shard.elr = Difference(shard.elr, shard.forked);
  KeepExisting(shard.isr, replica_nodes);
  KeepExisting(shard.elr, replica_nodes);
  std::erase_if(shard.learners, [&](ReplicaId replica) { return !replica_nodes.IsAlive(replica); });

  UpdatePrimary(id, shard, replica_nodes, no_wait);

  if (shard.isr.size() < min_isr) {
    // A replica with another history than the primary's can never be elected (P3.34).
    if (shard.settled == before.settled && !Mutated(kElrNeverFilled))
      shard.elr = Union(shard.elr, Difference(Difference(before.isr, shard.isr), shard.forked));
    KeepExisting(shard.elr, replica_nodes);
  } else if (shard.primary != 0 && !Mutated(kElrNeverEmptied)) {
    shard.elr.clear();
  }
  shard.elr = Difference(shard.elr, shard.isr);
  shard.learners = Difference(shard.learners, shard.isr);
  if (shard.primary != 0) LearnAgain(id, before, nodes_before, shard, replica_nodes);
  // Raise isr_version also when a learner is removed, because the learner may come back without its
  // data. An AlterIsr command from before the removal, which would add the learner to `isr`, then
  // fails, because it names the old isr_version.
  const bool learner_left =
      !Difference(Difference(before.learners, shard.learners), shard.isr).empty();
  if (shard.isr != before.isr || shard.epoch != before.epoch || learner_left) {
    shard.isr_version = before.isr_version + 1;
  }
}

// Reserves the places of durable replicas whose nodes may come back. Such a replica then needs only
// the changes that it has missed (P2.15).
void KeepPlaces(ShardId id, const ShardEntry& before, ClusterState& state,
                const ReplicaNodes& replica_nodes) {
  ShardEntry& shard = state.shards[id];
  if (shard.reserved.empty() && shard.isr == before.isr && shard.learners == before.learners)
    return;
  const ReplicaSet earlier = std::exchange(shard.reserved, {});
  if (shard.state == ShardState::kLost || !state.IsDurable(id)) return;
  const auto stays = [&](ReplicaId replica) {
    return replica_nodes.TypesAt(replica, id) > 0 && !replica_nodes.Node(replica)->leaving();
  };
  const ReplicaSet present = Union(shard.isr, shard.learners);
  const auto staying = static_cast<size_t>(std::ranges::count_if(present, stays));
  for (const ReplicaSet* set : {&before.isr, &earlier, &before.learners}) {
    for (const ReplicaId replica : Difference(*set, present)) {
      if (stays(replica) && staying + shard.reserved.size() < state.config.replicas)
        Insert(shard.reserved, replica);
    }
  }
}

}  // namespace

void Elect(ShardEntry& shard, ReplicaId replica, Boot no_wait) {
  shard.primary = replica;
  shard.epoch += 1;
  shard.no_wait = no_wait;
  shard.state = ShardState::kActive;
}

void UpdateShards(const ClusterState& before, ClusterState& after, Boot no_wait) {
  const ReplicaNodes nodes_before(before);
  const ReplicaNodes replica_nodes(after);
  for (ShardId id = 0; id < after.shards.size(); ++id) {
    if (id >= before.shards.size()) continue;  // A new shard, which has its replicas already.
    UpdateShard(id, before.shards[id], nodes_before, after.shards[id], replica_nodes,
                after.min_isr(id), no_wait);
    KeepPlaces(id, before.shards[id], after, replica_nodes);
  }
}

void UpdateShard(ShardId id, const ShardEntry& before, ClusterState& after) {
  const ReplicaNodes replica_nodes(after);
  UpdateShard(id, before, replica_nodes, after.shards[id], replica_nodes, after.min_isr(id), 0);
  KeepPlaces(id, before, after, replica_nodes);
}

namespace {

// Which nodes count for min_isr. Nodes that are down keep it from falling, but do not raise it,
// because they may have been replaced.
enum class Counted { kMembers, kLiving };

uint32_t WantedMinIsr(const ClusterState& state, const ReplicaNodes& replica_nodes, size_t role,
                      Counted counted) {
  const ShardId shard = state.FirstShardOf(role);
  auto hosting_nodes = static_cast<uint32_t>(
      std::count_if(state.nodes.begin(), state.nodes.end(), [&](const NodeEntry& node) {
        return replica_nodes.TypesAt(node.boot, shard) > 0 &&
               (counted == Counted::kMembers || replica_nodes.IsAlive(node.boot));
      }));
  uint32_t setting = state.config.min_isr_setting;
  uint32_t wanted = setting != 0 ? std::min(setting, hosting_nodes) : hosting_nodes >= 3 ? 2 : 1;
  return std::clamp<uint32_t>(wanted, 1, std::max<uint32_t>(1, state.config.replicas));
}

}  // namespace

void LowerMinIsr(ClusterState& state) {
  const ReplicaNodes replica_nodes(state);
  for (size_t role = 0; role < state.roles.size(); ++role) {
    uint32_t& min_isr = state.roles[role].min_isr;
    min_isr = std::min(min_isr, WantedMinIsr(state, replica_nodes, role, Counted::kMembers));
  }
}

void RaiseMinIsr(ClusterState& state) {
  const ReplicaNodes replica_nodes(state);
  for (size_t role = 0; role < state.roles.size(); ++role) {
    uint32_t& min_isr = state.roles[role].min_isr;
    size_t smallest = WantedMinIsr(state, replica_nodes, role, Counted::kLiving);
    const ShardId first = state.FirstShardOf(role);
    for (uint32_t i = 0; i < state.roles[role].shards && smallest > min_isr; ++i) {
      smallest = std::min(smallest, state.shards[first + i].isr.size());
    }
    min_isr = std::max(min_isr, static_cast<uint32_t>(smallest));
  }
}

namespace {

absl::Status Wrong(ShardId id, const char* what) {
  return absl::InvalidArgumentError(absl::StrCat("shard ", id, ": ", what));
}

absl::Status ValidateShard(ShardId id, const ShardEntry& shard, const ReplicaNodes& replica_nodes,
                           uint32_t min_isr) {
  for (const ReplicaSet* set :
       {&shard.isr, &shard.elr, &shard.learners, &shard.reserved, &shard.forked}) {
    if (!IsReplicaSet(*set)) return Wrong(id, "a replica set is not sorted or has duplicates");
    for (ReplicaId replica : *set) {
      if (!replica_nodes.Exists(replica))
        return Wrong(id, "a replica does not belong to the current boot of any node");
    }
  }
  if (shard.epoch == 0 || shard.lineage == 0 || shard.isr_version == 0) {
    return Wrong(id, "epoch, lineage and isr_version start at 1");
  }
  if (Difference(shard.elr, shard.isr) != shard.elr)
    return Wrong(id, "a replica is in isr and elr");
  if (Difference(shard.learners, shard.isr) != shard.learners) {
    return Wrong(id, "a replica is in isr and learners");
  }
  if (Difference(Difference(shard.reserved, shard.isr), shard.learners) != shard.reserved)
    return Wrong(id, "a place is reserved for a replica that is there");
  switch (shard.state) {
    case ShardState::kActive:
      if (!Contains(shard.isr, shard.primary)) return Wrong(id, "the primary is not in isr");
      for (ReplicaId replica : shard.isr) {
        if (!replica_nodes.IsAlive(replica))
          return Wrong(id, "isr of an active shard holds a dead replica");
      }
      if (shard.isr.size() >= min_isr && !shard.elr.empty()) {
        return Wrong(id, "elr is not empty though isr has min_isr replicas");
      }
      return absl::OkStatus();
    case ShardState::kNoPrimary:
      if (shard.primary != 0) return Wrong(id, "has a primary though its state says none");
      if (shard.isr.empty()) return Wrong(id, "isr is empty though the shard is not lost");
      for (const ReplicaSet* set : {&shard.isr, &shard.elr}) {
        for (ReplicaId replica : *set) {
          if (replica_nodes.IsAlive(replica))
            return Wrong(id, "waits though an electable replica is alive");
        }
      }
      return absl::OkStatus();
    case ShardState::kLost:
      if (shard.primary != 0 || !shard.isr.empty() || !shard.elr.empty() ||
          !shard.learners.empty()) {
        return Wrong(id, "is lost and has replicas");
      }
      return absl::OkStatus();
  }
  return Wrong(id, "its state is unknown");
}

absl::Status ValidateVoters(const std::vector<VoterId>& voters, const char* name) {
  if (std::adjacent_find(voters.begin(), voters.end(), std::greater_equal<>()) != voters.end()) {
    return absl::InvalidArgumentError(absl::StrCat(name, " are not sorted or have duplicates"));
  }
  for (const VoterId& voter : voters) {
    if (voter.node.empty() || voter.id.IsZero()) {
      return absl::InvalidArgumentError(absl::StrCat(name, " include one without a node or an id"));
    }
  }
  return absl::OkStatus();
}

absl::Status ValidateRoles(const ClusterState& state) {
  uint64_t shards = 0;
  for (size_t i = 0; i < state.roles.size(); ++i) {
    const RoleEntry& role = state.roles[i];
    if (role.name.empty() || state.FindRole(role.key()) != i) {
      return absl::InvalidArgumentError("a role has no name, or is listed twice");
    }
    if (role.shards == 0 || role.min_isr == 0) {
      return absl::InvalidArgumentError(absl::StrCat("role ", role.name, " has shards ",
                                                     role.shards, " and min_isr ", role.min_isr,
                                                     ", expected more than 0"));
    }
    shards += role.shards;
  }
  if (shards != state.shards.size() || state.roles.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the roles have ", shards, " shards, there are ", state.shards.size()));
  }
  return absl::OkStatus();
}

absl::Status ValidateNodes(const ClusterState& state) {
  std::vector<Boot> boots;
  for (size_t i = 0; i < state.nodes.size(); ++i) {
    const NodeEntry& node = state.nodes[i];
    if (node.name.empty() || (i > 0 && state.nodes[i - 1].name >= node.name)) {
      return absl::InvalidArgumentError("nodes are not sorted by name, or a name is empty");
    }
    if (node.boot == 0 || node.boot > state.version) {
      return absl::InvalidArgumentError(absl::StrCat("node ", node.name, " has boot ", node.boot,
                                                     ", expected 1..", state.version));
    }
    boots.push_back(node.boot);
  }
  std::sort(boots.begin(), boots.end());
  if (std::adjacent_find(boots.begin(), boots.end()) != boots.end()) {
    return absl::InvalidArgumentError("two nodes have the same boot");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Validate(const ClusterState& state) {
  if (state.version == 0) return absl::InvalidArgumentError("version is 0");
  const ClusterConfig& config = state.config;
  if (config.replicas == 0 || config.shards == 0) {
    return absl::InvalidArgumentError(absl::StrCat("config has replicas ", config.replicas,
                                                   " and shards ", config.shards,
                                                   ", expected more than 0"));
  }
  if (absl::Status s = ValidateRoles(state); !s.ok()) return s;
  if (state.voters.empty()) return absl::InvalidArgumentError("there are no voters");
  if (absl::Status s = ValidateVoters(state.voters, "voters"); !s.ok()) return s;
  if (absl::Status s = ValidateVoters(state.pending, "pending voters"); !s.ok()) return s;
  if (absl::Status s = ValidateNodes(state); !s.ok()) return s;
  if (absl::Status s = ValidateTypes(state); !s.ok()) return s;
  ReplicaNodes replica_nodes(state);
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    absl::Status s = ValidateShard(id, state.shards[id], replica_nodes, state.min_isr(id));
    if (!s.ok()) return s;
  }
  return absl::OkStatus();
}

}  // namespace troupe
