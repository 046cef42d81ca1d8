#include "troupe/membership/map/plan.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

// A shard with too few in-sync replicas gets this many spare learners (new replicas that still
// catch up), on top of those it needs. Such a shard refuses writes, so the repair is urgent, and
// the spares help if the primary cannot reach some learners. PlanBalance() later removes the
// surplus.
constexpr size_t kSpareLearners = 2;

bool IsWhole(const ShardEntry& shard, const ReplicaNodes& replica_nodes, size_t wanted) {
  const auto up = std::ranges::count_if(
      shard.isr, [&](ReplicaId replica) { return replica_nodes.IsUp(replica); });
  return static_cast<size_t>(up) >= wanted;
}

void PlanVoters(const ClusterState& state, std::vector<Command>& plan) {
  if (!state.pending.empty()) {
    plan.push_back(AdoptPendingVoters{state.pending});
    return;
  }
  std::vector<VoterId> wanted = WantedVoters(state);
  if (wanted != state.voters) plan.push_back(SetPendingVoters{state.voters, wanted});
}

// What a shard lacks.
struct Shortage {
  size_t lasting;  // Replicas on `up` nodes: in sync, catching up, or about to begin that.
  ShardId shard;
  // How many new replicas the shard needs.
  size_t missing;
  size_t missing_with_room;  // How many it needs on disks that are not nearly full.
  friend auto operator<=>(const Shortage&, const Shortage&) = default;
};

Shortage ShortageOf(const ClusterState& state, const ReplicaNodes& replica_nodes, ShardId id,
                    size_t wanted) {
  const ShardEntry& shard = state.shards[id];
  const size_t min_isr = state.min_isr(id);
  size_t lasting = 0, away = 0, with_room = 0, in_sync_without_room = 0;
  for (const ReplicaSet* set : {&shard.isr, &shard.learners, &shard.reserved}) {
    for (const ReplicaId replica : *set) {
      if (!replica_nodes.IsUp(replica)) {
        away += set == &shard.reserved ||
                (replica_nodes.Node(replica)->stopping() && state.IsDurable(id));
        continue;
      }
      ++lasting;
      with_room += !replica_nodes.LacksRoom(replica, id);
      in_sync_without_room += replica_nodes.LacksRoom(replica, id) && set == &shard.isr;
    }
  }
  // A shard waits for the nodes that are away only if it can answer without them.
  const bool refuses = shard.isr.size() < min_isr;
  if (!refuses && lasting >= min_isr)
    wanted = std::min<size_t>(
        wanted, state.config.replicas - std::min<size_t>(state.config.replicas, away));
  const size_t due = wanted + (refuses ? kSpareLearners : 0);
  // A replica on a nearly full disk counts while it is in sync, provided that min_isr others have
  // room for the shard to grow. As a learner it does not count, because it may never catch up.
  const size_t due_with_room =
      with_room == lasting ? 0 : std::max(min_isr, wanted - std::min(wanted, in_sync_without_room));
  return {lasting, id, due - std::min(due, lasting),
          due_with_room - std::min(due_with_room, with_room)};
}

void PlanLearners(const ClusterState& state, const ReplicaNodes& replica_nodes, size_t limit,
                  std::vector<Command>& plan) {
  const std::vector<size_t> wanted = ReplicasWanted(state, replica_nodes);
  const auto is_up = [&replica_nodes](ReplicaId replica) { return replica_nodes.IsUp(replica); };
  std::vector<Shortage> shortages;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    if (shard.state != ShardState::kActive) continue;
    const Shortage shortage = ShortageOf(state, replica_nodes, id, wanted[state.RoleOf(id)]);
    if (shortage.missing + shortage.missing_with_room > 0 ||
        std::ranges::any_of(shard.reserved, is_up))
      shortages.push_back(shortage);
  }
  std::sort(shortages.begin(), shortages.end());  // Shards with the fewest replicas first.
  for (const auto& [lasting, id, missing, missing_with_room] : shortages) {
    const ShardEntry& shard = state.shards[id];
    std::vector<ReplicaId> learners;
    std::ranges::copy_if(shard.reserved, std::back_inserter(learners), is_up);
    const ReplicaSet present = Union(Union(shard.isr, shard.learners), learners);
    size_t chosen = 0;
    for (const ReplicaId replica : ChooseNodesForReplicas(state, replica_nodes, id, present,
                                                          std::max(missing, missing_with_room))) {
      if (chosen++ < missing || !replica_nodes.LacksRoom(replica, id)) learners.push_back(replica);
    }
    for (const ReplicaId learner : learners) {
      if (plan.size() >= limit) return;
      plan.push_back(AddLearner{id, shard.epoch, learner});
    }
  }
}

void PlanRemovals(const ClusterState& state, const ReplicaNodes& replica_nodes, size_t limit,
                  std::vector<Command>& plan) {
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    if (shard.state != ShardState::kActive) continue;
    for (ReplicaId replica : shard.learners) {
      const bool useless = replica_nodes.LacksRoom(replica, id) &&
                           IsWhole(shard, replica_nodes, state.config.replicas);
      if (replica_nodes.IsUp(replica) && !useless) continue;
      if (plan.size() >= limit) return;
      plan.push_back(RemoveLearner{id, shard.epoch, replica});
    }
  }
}

// Counts the primaries on each `up` node, for each shard set. Planned moves count as done.
class Load {
 public:
  Load(const ClusterState& state, const ReplicaNodes& replica_nodes)
      : state_(state), replica_nodes_(replica_nodes) {
    for (ShardId id = 0; id < state.shards.size(); ++id) {
      if (replica_nodes.IsUp(state.shards[id].primary)) ++Count(id, state.shards[id].primary);
    }
  }

  // Returns how many shards of this shard's set have `replica` as primary.
  size_t Of(ShardId shard, ReplicaId replica) const {
    auto found = primaries_.find({state_.RoleOf(shard), replica});
    return found == primaries_.end() ? 0 : found->second;
  }

  // Returns the replica that should become the shard's new primary; 0 if there is none. This
  // replica is in sync, and on a node that is up that hosts at least `types_min` actor types of the
  // shard's set. Prefers unblocked nodes, then those that host types and do not keep crashing, then
  // those with the most types, then those whose schemas are no older than the primary's, then the
  // fewest primaries (P3.16).
  ReplicaId Least(ShardId shard, size_t types_min) const {
    ReplicaId best = 0;
    auto rank = [&](ReplicaId replica) {
      const auto types = static_cast<ptrdiff_t>(replica_nodes_.TypesAt(replica, shard));
      return std::tuple(state_.IsBlocked(replica),
                        types == 0 || replica_nodes_.KeepsCrashing(replica), -types,
                        replica_nodes_.IsOlderThanPrimary(replica, shard), Of(shard, replica));
    };
    for (ReplicaId replica : state_.shards[shard].isr) {
      if (replica == state_.shards[shard].primary || !replica_nodes_.IsUp(replica)) continue;
      if (replica_nodes_.TypesAt(replica, shard) < types_min) continue;
      if (best == 0 || rank(replica) < rank(best)) best = replica;
    }
    return best;
  }

  void Move(ShardId shard, ReplicaId to) {
    const ReplicaId from = state_.shards[shard].primary;
    if (replica_nodes_.IsUp(from)) --Count(shard, from);
    ++Count(shard, to);
  }

 private:
  size_t& Count(ShardId shard, ReplicaId replica) {
    return primaries_[{state_.RoleOf(shard), replica}];
  }

  const ClusterState& state_;
  const ReplicaNodes& replica_nodes_;
  std::map<std::pair<size_t, ReplicaId>, size_t> primaries_;
};

bool FullyReplicated(const ClusterState& state, const ReplicaNodes& replica_nodes) {
  const std::vector<size_t> wanted = ReplicasWanted(state, replica_nodes);
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    // Skip shards without a primary. Such a shard may wait for a node that never returns, and must
    // not delay the moves of other shards.
    if (shard.state != ShardState::kActive) continue;
    if (!IsWhole(shard, replica_nodes, wanted[state.RoleOf(id)])) return false;
  }
  return true;
}

}  // namespace

std::vector<Command> PlanRepairs(const ClusterState& state, size_t limit) {
  std::vector<Command> plan;
  if (limit == 0) return plan;
  ReplicaNodes replica_nodes(state);
  PlanVoters(state, plan);
  PlanLearners(state, replica_nodes, limit, plan);
  PlanRemovals(state, replica_nodes, limit, plan);
  return plan;
}

std::vector<Command> PlanReachableLearners(
    const ClusterState& state, ReplicaId self,
    const std::function<bool(const NodeEntry& node)>& reaches) {
  std::vector<Command> plan;
  const ReplicaNodes replica_nodes(state);
  const auto reached = [&](ReplicaId replica) {
    return replica == self ||
           (replica_nodes.IsUp(replica) && reaches(*replica_nodes.Node(replica)));
  };
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    const size_t needed = state.min_isr(id);
    if (shard.primary != self || shard.isr.size() >= needed) continue;
    if (shard.learners.empty()) continue;  // The coordinator adds the first learners.
    const ReplicaSet present = Union(shard.isr, shard.learners);
    const auto have = static_cast<size_t>(std::count_if(present.begin(), present.end(), reached));
    if (have >= needed) continue;
    std::vector<ReplicaId> learners =
        ChooseNodesForReplicas(state, replica_nodes, id, present, state.nodes.size());
    std::erase_if(learners, [&](ReplicaId learner) { return !reached(learner); });
    learners.resize(std::min(learners.size(), needed - have));
    for (ReplicaId learner : learners) plan.push_back(AddLearner{id, shard.epoch, learner});
  }
  return plan;
}

std::vector<WantedMove> PlanMoves(const ClusterState& state, size_t limit, ReplicaId leaver) {
  std::vector<WantedMove> moves;
  ReplicaNodes replica_nodes(state);
  Load load(state, replica_nodes);
  std::vector<bool> moved(state.shards.size(), false);
  auto move = [&](ShardId id, ReplicaId to) {
    load.Move(id, to);
    moves.push_back({id, state.shards[id].primary, to});
    moved[id] = true;
  };
  // Draining nodes hand over their primaries even if other shards lack replicas.
  for (ShardId id = 0; id < state.shards.size() && moves.size() < limit; ++id) {
    const ShardEntry& shard = state.shards[id];
    const bool drains = shard.primary != 0 && !replica_nodes.IsUp(shard.primary);
    if (leaver != 0 ? shard.primary != leaver : !drains) continue;
    if (ReplicaId to = load.Least(id, 0); to != 0) move(id, to);
  }
  if (leaver != 0) return moves;
  // Nodes whose build keeps crashing hand them over, too, if a node with another build can take
  // them.
  for (ShardId id = 0; id < state.shards.size() && moves.size() < limit; ++id) {
    if (moved[id] || !replica_nodes.KeepsCrashing(state.shards[id].primary)) continue;
    const ReplicaId to = load.Least(id, 1);
    if (to != 0 && !replica_nodes.KeepsCrashing(to) && !state.IsBlocked(to)) move(id, to);
  }
  if (!FullyReplicated(state, replica_nodes)) return moves;
  // First move a primary between the nodes whose numbers of primaries differ most, so that few
  // moves have a large effect. The loop ends, because each move makes these numbers more even.
  while (moves.size() < limit) {
    ShardId best = 0;
    ReplicaId best_to = 0;
    size_t best_gain = 1;
    for (ShardId id = 0; id < state.shards.size(); ++id) {
      const ShardEntry& shard = state.shards[id];
      if (moved[id] || !replica_nodes.IsUp(shard.primary)) continue;
      // Skip shards with learners (replicas that still catch up), because a learner would have to
      // start again with the new primary.
      if (!shard.learners.empty()) continue;
      ReplicaId to = load.Least(id, replica_nodes.TypesAt(shard.primary, id));
      if (to == 0 || load.Of(id, shard.primary) < load.Of(id, to) + best_gain + 1) continue;
      if (state.IsBlocked(to) || replica_nodes.IsOlderThanPrimary(to, id)) continue;
      if (replica_nodes.KeepsCrashing(to) && !replica_nodes.KeepsCrashing(shard.primary)) continue;
      best = id;
      best_to = to;
      best_gain = load.Of(id, shard.primary) - load.Of(id, to);
    }
    if (best_to == 0) break;
    move(best, best_to);
  }
  return moves;
}

}  // namespace troupe
