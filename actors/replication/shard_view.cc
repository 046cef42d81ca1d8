#include "troupe/actors/replication/shard_view.h"
#include "troupe/actors/state/replica_mutations.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr uint32_t kLevelOfMending = 2;

}  // namespace

ReplicaSet Without(const ReplicaSet& set, ReplicaId replica) {
  ReplicaSet out = set;
  std::erase(out, replica);
  return out;
}

bool ShardView::Lists(const ShardEntry& entry, ReplicaId replica) {
  return Contains(entry.isr, replica) || Contains(entry.elr, replica) ||
         Contains(entry.learners, replica) || Contains(entry.reserved, replica) ||
         Contains(entry.forked, replica);
}

bool ShardView::IsUp(ReplicaId replica) const { return Contains(up, replica); }
bool ShardView::IsAlive(ReplicaId replica) const { return Contains(alive, replica); }

ShardView ViewOf(const ClusterState& state, ShardId shard, ReplicaId self) {
  ShardView view;
  view.map_version = state.version;
  view.entry = state.shards[shard];
  view.min_isr = state.min_isr(shard);
  view.nodes = static_cast<uint32_t>(
      std::count_if(state.nodes.begin(), state.nodes.end(),
                    [](const NodeEntry& node) { return node.state != NodeState::kLeft; }));
  const ShardEntry& entry = view.entry;
  for (ReplicaId replica :
       Union(Union(entry.isr, entry.elr), Union(entry.learners, entry.reserved))) {
    const NodeEntry* node = state.FindBoot(replica);
    if (node != nullptr && node->known_level < kLevelOfMending)
      view.old_programs.push_back(replica);
    const bool is_electable = Contains(entry.isr, replica) || Contains(entry.elr, replica);
    if (node != nullptr && !is_electable && !node->storage.IsZero())
      view.storage_of_unelectable.emplace(replica, node->storage);
    if (state.IsUp(replica)) view.up.push_back(replica);
    if (state.IsAlive(replica)) view.alive.push_back(replica);
  }
  view.lacks_replica =
      (Contains(entry.isr, self) || Contains(entry.elr, self)) &&
      entry.isr.size() < std::min<size_t>(state.config.replicas, state.nodes.size());
  view.keeps_forks =
      state.format_level >= kLevelOfForks && state.IsDurable(shard) && !Mutated(kForkOverwritten);
  view.keeps_losses = state.format_level >= kLevelOfMending;
  view.self_up = state.IsAlive(self);
  return view;
}

}  // namespace troupe
