#include "troupe/membership/map/removal.h"

#include <algorithm>
#include <set>
#include <span>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

// Returns true if `node` would let the shards of a set have their replicas in more zones. A node
// without a zone counts as a zone of its own, as in ChooseNodesForReplicas().
bool AddsZone(const ClusterState& state, const ReplicaNodes& replica_nodes, const NodeEntry& node,
              ShardId shard) {
  std::multiset<std::string_view> zones;
  for (const NodeEntry& other : state.nodes) {
    if (other.state != NodeState::kUp || replica_nodes.TypesAt(other.boot, shard) == 0) continue;
    if (other.zone.empty() || !zones.contains(other.zone)) zones.insert(other.zone);
  }
  return zones.size() < state.config.replicas && (node.zone.empty() || !zones.contains(node.zone));
}

bool IsHosted(const ClusterState& state, uint64_t type) {
  return std::ranges::any_of(state.nodes, [type](const NodeEntry& node) {
    return node.state == NodeState::kUp && std::ranges::binary_search(node.types, type);
  });
}

}  // namespace

bool Votes(const ClusterState& state, const std::string& node) {
  return std::ranges::count(state.voters, node, &VoterId::node) > 0 ||
         std::ranges::count(state.pending, node, &VoterId::node) > 0;
}

bool HasElectableReplica(const ClusterState& state, Boot boot) {
  return std::ranges::any_of(state.shards, [boot](const ShardEntry& shard) {
    return Contains(shard.isr, boot) || Contains(shard.elr, boot);
  });
}

bool HasReservedReplica(const ClusterState& state, Boot boot) {
  return std::ranges::any_of(
      state.shards, [boot](const ShardEntry& shard) { return Contains(shard.reserved, boot); });
}

bool HasForkedReplica(const ClusterState& state, Boot boot) {
  return std::ranges::any_of(
      state.shards, [boot](const ShardEntry& shard) { return Contains(shard.forked, boot); });
}

size_t CountLastReplicas(const ClusterState& state, Boot boot, Kept kept) {
  const ReplicaNodes replica_nodes(state);
  size_t count = 0;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    if (kept == Kept::kAnyhow || state.IsDurable(id) == (kept == Kept::kOnDisk))
      count += IsLastReplica(state.shards[id], replica_nodes, boot);
  }
  return count;
}

std::optional<uint32_t> LoweredMinIsr(const ClusterState& state, const NodeEntry& node) {
  ClusterState without = state;
  std::ranges::find(without.nodes, node.name, &NodeEntry::name)->state = NodeState::kLeft;
  LowerMinIsr(without);
  std::optional<uint32_t> lowest;
  for (size_t role = 0; role < state.roles.size(); ++role) {
    const uint32_t min_isr = without.roles[role].min_isr;
    if (min_isr < state.roles[role].min_isr) lowest = std::min(min_isr, lowest.value_or(min_isr));
  }
  return lowest;
}

void NoteReplacement(ClusterState& state, const Join& newcomer) {
  NodeEntry* replaced = nullptr;
  const auto rank = [&](const NodeEntry& node) {
    return std::pair(node.zone != newcomer.zone, node.boot);
  };
  for (NodeEntry& node : state.nodes) {
    if (node.state != NodeState::kDown || node.replaced) continue;
    if (!std::ranges::is_permutation(node.roles, newcomer.roles)) continue;
    if (replaced == nullptr || rank(node) < rank(*replaced)) replaced = &node;
  }
  if (replaced != nullptr) replaced->replaced = true;
}

absl::Status CheckUnneeded(const ClusterState& state, const NodeEntry& node) {
  if (HasElectableReplica(state, node.boot))
    return absl::FailedPreconditionError("a shard could elect its replica");
  if (HasForkedReplica(state, node.boot))
    return absl::FailedPreconditionError("it has the other history of a forked shard");
  const ReplicaNodes replica_nodes(state);
  const std::vector<size_t> possible = ReplicasWanted(state, replica_nodes);
  for (size_t role = 0; role < state.roles.size(); ++role) {
    const ShardId first = state.FirstShardOf(role);
    if (replica_nodes.TypesAt(node.boot, first) == 0) continue;
    // A cluster whose node was replaced is as large as before, even if that is too small.
    const size_t wanted = node.replaced ? possible[role] : state.config.replicas;
    for (const ShardEntry& shard :
         std::span(state.shards).subspan(first, state.roles[role].shards)) {
      const size_t up =
          std::ranges::count_if(shard.isr, [&](ReplicaId c) { return replica_nodes.IsUp(c); });
      if (shard.primary == 0 || up < wanted)
        return absl::FailedPreconditionError("a shard lacks replicas");
    }
    if (!node.replaced && AddsZone(state, replica_nodes, node, first)) {
      return absl::FailedPreconditionError("the replicas of a shard lack its zone");
    }
  }
  const auto hosted = [&state](uint64_t type) { return IsHosted(state, type); };
  if (!node.replaced && !std::ranges::all_of(node.types, hosted)) {
    return absl::FailedPreconditionError("no other node hosts one of its types");
  }
  return LoweredMinIsr(state, node) ? absl::FailedPreconditionError("min_isr would fall")
                                    : absl::OkStatus();
}

absl::StatusOr<Command> NextStepOf(const RemoveNode& removal, const ClusterState& state) {
  ClusterState unvoted = state;
  std::erase_if(unvoted.voters, [&](const VoterId& voter) { return voter.node == removal.node; });
  unvoted.pending.clear();
  absl::StatusOr<Applied> removed = Apply(unvoted, removal);
  if (!removed.ok()) return removed.status();
  if (!Votes(state, removal.node)) return Command(removal);
  if (!state.pending.empty()) return Command(AdoptPendingVoters{state.pending});
  removed->state.voters = state.voters;
  std::vector<VoterId> wanted = WantedVoters(removed->state);
  const bool too_few = wanted.size() < 3 && removal.grounds == RemoveNode::Grounds::kUnneeded;
  if (too_few || wanted == state.voters) {
    return absl::FailedPreconditionError(absl::StrCat(
        "node ", removal.node, " is a voter, and too few others can vote in its place"));
  }
  return Command(SetPendingVoters{state.voters, std::move(wanted)});
}

}  // namespace troupe
