#include "troupe/compute/teams/team_placement.h"

#include <algorithm>
#include <set>

namespace troupe {

TeamPlacement::TeamPlacement(const std::vector<TeamSlots>& slots, const std::vector<TeamNode>& up,
                             const std::vector<std::optional<size_t>>& wanted) {
  std::map<std::string, size_t> unlisted;
  for (size_t node = 0; node < up.size(); ++node) unlisted[up[node].name] = node;
  for (const TeamSlots& entry : slots) {
    MachineSlots machine{static_cast<double>(entry.count)};
    for (const std::string& name : entry.nodes) {
      if (const auto node = unlisted.extract(name)) machine.nodes.push_back(node.mapped());
    }
    if (!machine.nodes.empty()) machines_.push_back(std::move(machine));
  }
  listed_ = machines_.size();
  // One rank fills such a node more than all ranks fill a listed machine.
  for (const auto& [name, node] : unlisted) machines_.push_back({0.5 / kRanksMax, {node}});

  std::vector<int> ranks_at(up.size());
  for (const auto& node : wanted) {
    if (node) ++ranks_at[*node];
  }
  for (MachineSlots& machine : machines_) {
    for (size_t node : machine.nodes) machine.ranks += ranks_at[node];
  }
  std::multiset<std::pair<MachineSlots*, size_t>>
      places;  // Sorted, so that neighbours share a node.
  for (const auto& given : wanted) {
    if (given) continue;
    auto& best = *std::ranges::min_element(machines_, {}, [](auto& c) { return c.LoadWith(1); });
    const size_t node = std::ranges::min(best.nodes, {}, [&](size_t n) { return ranks_at[n]; });
    ++best.ranks;
    ++ranks_at[node];
    places.emplace(&best, node);
  }
  auto place = places.begin();
  for (const auto& node : wanted) node_of_rank_.push_back(node ? *node : (place++)->second);
}

bool TeamPlacement::CanRelieve() const {
  double worst = 0;
  for (const MachineSlots& machine : machines_) worst = std::max(worst, machine.LoadWith(0));
  return worst > 1 && std::ranges::any_of(std::span(machines_).first(listed_),
                                          [&](auto& other) { return other.LoadWith(1) < worst; });
}

}  // namespace troupe
