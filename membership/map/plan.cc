// Planning: what the coordinator does next for voters and copies, and which primaries should move.
#include <algorithm>
#include <map>

#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

// A shard with too few in-sync copies gets this many spare learners (new copies that still catch
// up), on top of those it needs. Such a shard refuses writes, so the repair is urgent, and the
// spares help if the primary cannot reach some learners. PlanBalance() later removes the surplus.
constexpr size_t kSpareLearners = 2;

// Counts the copies that will last: copies on UP nodes that are in sync or still catching up.
size_t LastingCopies(const ShardEntry& shard, const Copies& copies) {
  size_t count = 0;
  for (const CopySet* set : {&shard.isr, &shard.learners}) {
    for (CopyId copy : *set) count += copies.IsUp(copy) ? 1 : 0;
  }
  return count;
}

void PlanVoters(const ClusterState& state, std::vector<Command>& plan) {
  if (!state.pending.empty()) {
    plan.push_back(AdoptPendingVoters{state.pending});
    return;
  }
  std::vector<VoterId> wanted = WantedVoters(state);
  if (wanted != state.voters) plan.push_back(SetPendingVoters{state.voters, wanted});
}

struct Shortage {
  size_t lasting;
  ShardId shard;
  size_t missing;
  friend auto operator<=>(const Shortage&, const Shortage&) = default;
};

void PlanLearners(const ClusterState& state, const Copies& copies, size_t limit,
                  std::vector<Command>& plan) {
  const std::vector<size_t> wanted = CopiesWanted(state, copies);
  std::vector<Shortage> shortages;
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    if (shard.state != ShardState::kActive) continue;
    const size_t lasting = LastingCopies(shard, copies);
    const size_t spare = shard.isr.size() < state.min_isr(id) ? kSpareLearners : 0;
    const size_t due = wanted[state.RoleOf(id)] + spare;
    if (lasting < due) shortages.push_back({lasting, id, due - lasting});
  }
  std::sort(shortages.begin(), shortages.end());  // Shards with the fewest copies first.
  for (const Shortage& shortage : shortages) {
    const ShardEntry& shard = state.shards[shortage.shard];
    CopySet present = Union(shard.isr, shard.learners);
    for (CopyId learner :
         ChooseNodesForCopies(state, copies, shortage.shard, present, shortage.missing)) {
      if (plan.size() >= limit) return;
      plan.push_back(AddLearner{shortage.shard, shard.epoch, learner});
    }
  }
}

void PlanRemovals(const ClusterState& state, const Copies& copies, size_t limit,
                  std::vector<Command>& plan) {
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    if (shard.state != ShardState::kActive) continue;
    for (CopyId copy : shard.learners) {
      if (copies.IsUp(copy)) continue;
      if (plan.size() >= limit) return;
      plan.push_back(RemoveLearner{id, shard.epoch, copy});
    }
  }
}

// Counts the primaries on each UP node, for each shard set. Planned moves count as done.
class Load {
 public:
  Load(const ClusterState& state, const Copies& copies) : state_(state), copies_(copies) {
    for (ShardId id = 0; id < state.shards.size(); ++id) {
      if (copies.IsUp(state.shards[id].primary)) ++Count(id, state.shards[id].primary);
    }
  }

  // Returns how many shards of this shard's set have `copy` as primary.
  size_t Of(ShardId shard, CopyId copy) const {
    auto found = primaries_.find({state_.RoleOf(shard), copy});
    return found == primaries_.end() ? 0 : found->second;
  }

  // Returns the copy that should become the shard's new primary; 0 if there is none. This copy is
  // in sync, and on an UP node that hosts at least `types_min` actor types of the shard's set.
  // Prefers unblocked nodes, then those with the most types, then the fewest primaries (P3.16).
  CopyId Least(ShardId shard, size_t types_min) const {
    CopyId best = 0;
    auto rank = [&](CopyId copy) {
      return std::tuple(apply::IsBlocked(state_, copy), -ptrdiff_t(copies_.TypesAt(copy, shard)),
                        Of(shard, copy));
    };
    for (CopyId copy : state_.shards[shard].isr) {
      if (copy == state_.shards[shard].primary || !copies_.IsUp(copy)) continue;
      if (copies_.TypesAt(copy, shard) < types_min) continue;
      if (best == 0 || rank(copy) < rank(best)) best = copy;
    }
    return best;
  }

  void Move(ShardId shard, CopyId to) {
    const CopyId from = state_.shards[shard].primary;
    if (copies_.IsUp(from)) --Count(shard, from);
    ++Count(shard, to);
  }

 private:
  size_t& Count(ShardId shard, CopyId copy) { return primaries_[{state_.RoleOf(shard), copy}]; }

  const ClusterState& state_;
  const Copies& copies_;
  std::map<std::pair<size_t, CopyId>, size_t> primaries_;
};

bool FullyReplicated(const ClusterState& state, const Copies& copies) {
  const std::vector<size_t> wanted = CopiesWanted(state, copies);
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    // Skip shards without a primary. Such a shard may wait for a node that never returns, and must
    // not delay the moves of other shards.
    if (shard.state != ShardState::kActive) continue;
    size_t up = std::ranges::count_if(shard.isr, [&](CopyId copy) { return copies.IsUp(copy); });
    if (up < wanted[state.RoleOf(id)]) return false;
  }
  return true;
}

}  // namespace

std::vector<Command> PlanRepairs(const ClusterState& state, size_t limit) {
  std::vector<Command> plan;
  if (limit == 0) return plan;
  Copies copies(state);
  PlanVoters(state, plan);
  PlanLearners(state, copies, limit, plan);
  PlanRemovals(state, copies, limit, plan);
  return plan;
}

std::vector<WantedMove> PlanMoves(const ClusterState& state, size_t limit, CopyId leaver) {
  std::vector<WantedMove> moves;
  Copies copies(state);
  Load load(state, copies);
  std::vector<bool> moved(state.shards.size(), false);
  auto move = [&](ShardId id, CopyId to) {
    load.Move(id, to);
    moves.push_back({id, state.shards[id].primary, to});
    moved[id] = true;
  };
  // Draining nodes hand over their primaries even if other shards lack copies.
  for (ShardId id = 0; id < state.shards.size() && moves.size() < limit; ++id) {
    const ShardEntry& shard = state.shards[id];
    const bool drains = shard.primary != 0 && !copies.IsUp(shard.primary);
    if (leaver != 0 ? shard.primary != leaver : !drains) continue;
    if (CopyId to = load.Least(id, 0); to != 0) move(id, to);
  }
  if (leaver != 0 || !FullyReplicated(state, copies)) return moves;
  // First move a primary between the nodes whose numbers of primaries differ most, so that few
  // moves have a large effect. The loop ends, because each move makes these numbers more even.
  while (moves.size() < limit) {
    ShardId best = 0;
    CopyId best_to = 0;
    size_t best_gain = 1;
    for (ShardId id = 0; id < state.shards.size(); ++id) {
      const ShardEntry& shard = state.shards[id];
      if (moved[id] || !copies.IsUp(shard.primary)) continue;
      // Skip shards with learners (copies that still catch up), because a learner would have to
      // start again with the new primary.
      if (!shard.learners.empty()) continue;
      CopyId to = load.Least(id, copies.TypesAt(shard.primary, id));
      if (to == 0 || load.Of(id, shard.primary) < load.Of(id, to) + best_gain + 1) continue;
      if (apply::IsBlocked(state, to)) continue;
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
