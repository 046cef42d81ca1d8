#include "troupe/membership/service/absences.h"

#include <algorithm>

#include "troupe/membership/map/removal.h"

namespace troupe {

void Absences::Look(const ClusterState& map) {
  const auto before = std::exchange(silent_since_, {});
  for (const NodeEntry& node : map.nodes) {
    if (node.state != NodeState::kExcluded || node.name == self_.name()) continue;
    const auto member = gossip_.swim().Find(node.name);
    if (member && member->id.nonce == node.nonce && member->IsHere()) continue;
    const Exclusion exclusion{node.boot, node.generation};
    const auto known = before.find(exclusion);
    silent_since_[exclusion] = known == before.end() ? self_.Now() : known->second;
  }
}

std::optional<Command> Absences::Plan(const ClusterState& map) const {
  const absl::Duration longest = self_.options.forget_after;
  if (longest == absl::InfiniteDuration()) return std::nullopt;
  for (const auto& [exclusion, since] : silent_since_) {
    const NodeEntry* node = map.FindBoot(exclusion.first);
    if (node == nullptr) continue;
    const absl::Duration wait = node->replaced ? self_.options.times.replaced : longest;
    if (self_.Now() - since < std::min(wait, longest)) continue;
    // NextStepOf() checks this, too, but copies the map for it.
    if (!CheckUnneeded(map, *node).ok()) continue;
    auto step = NextStepOf(RemoveNode{node->name, node->boot, exclusion.second}, map);
    if (step.ok()) return *std::move(step);
  }
  return std::nullopt;
}

}  // namespace troupe
