#include "troupe/membership/evidence/absences.h"

#include <algorithm>
#include <set>

#include "troupe/membership/map/removal.h"

namespace troupe {

void Absences::LookAtPlaces(const ClusterState& map) {
  std::set<ReplicaId> reserved, learning;
  for (const ShardEntry& shard : map.shards) {
    reserved.insert(shard.reserved.begin(), shard.reserved.end());
    if (!awaited_since_.empty()) learning.insert(shard.learners.begin(), shard.learners.end());
  }
  auto before = std::exchange(awaited_since_, {});
  for (const NodeEntry& node : map.nodes) {
    if (reserved.contains(node.boot)) before.try_emplace(node.name, self_.Now());
    if (reserved.contains(node.boot) || learning.contains(node.boot))
      awaited_since_.insert(before.extract(node.name));
  }
}

void Absences::EndGraces(const ClusterState& map, std::vector<Command>& plan) const {
  const MembershipOptions& options = self_.options;
  for (const auto& [name, since] : awaited_since_) {
    const NodeEntry* node = map.FindNode(name);
    if (node == nullptr || node->state != NodeState::kDown) continue;
    absl::Duration grace = std::min(options.rebuild_after, options.forget_after);
    if (node->replaced) grace = std::min(grace, options.times.replaced);
    if (self_.Now() - since >= grace)
      plan.push_back(EndGrace{name, node->boot, node->readmissions});
  }
}

void Absences::Look(const ClusterState& map) {
  LookAtPlaces(map);
  const auto before = std::exchange(silent_since_, {});
  for (const NodeEntry& node : map.nodes) {
    if (node.state != NodeState::kDown || node.name == self_.name()) continue;
    const auto member = gossip_.swim().Find(node.name);
    if (member && member->id.nonce == node.nonce && member->IsHere()) continue;
    const Absence absence{node.boot, node.readmissions};
    const auto known = before.find(absence);
    silent_since_[absence] = known == before.end() ? self_.Now() : known->second;
  }
}

std::optional<Command> Absences::Plan(const ClusterState& map) const {
  const absl::Duration longest = self_.options.forget_after;
  if (longest == absl::InfiniteDuration()) return std::nullopt;
  for (const auto& [absence, since] : silent_since_) {
    const NodeEntry* node = map.FindBoot(absence.first);
    if (node == nullptr) continue;
    const absl::Duration wait = node->replaced ? self_.options.times.replaced : longest;
    if (self_.Now() - since < std::min(wait, longest)) continue;
    // NextStepOf() checks this, too, but copies the map for it.
    if (!CheckUnneeded(map, *node).ok()) continue;
    auto step = NextStepOf(RemoveNode{node->name, node->boot, absence.second}, map);
    if (step.ok()) return *std::move(step);
  }
  return std::nullopt;
}

}  // namespace troupe
