#include "run_roster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

constexpr absl::Duration kFirstRestartPause = absl::Milliseconds(100);
constexpr int kFailedStartsMax = 7;  // The pauses double so often, which makes 13 s.

// Returns true if `holds` was true in all calls of the last kDoubtTime.
bool HasLasted(bool holds, absl::Time now, absl::Time& since) {
  since = holds ? std::min(since, now) : absl::InfiniteFuture();
  return now - since >= Roster::kDoubtTime;
}

}  // namespace

Roster::Roster(const std::vector<std::string>& names) {
  for (const std::string& name : names) nodes_.push_back({name});
}

void Roster::OnMap(SharedMap map) {
  map_ = std::move(map);
  // A node's process may join the cluster and die before the launcher sees a map that lists it. So
  // if a node is not running now, any process that the new map lists for it must be dead. `boot`
  // identifies that process.
  for (size_t i = 0; i < nodes_.size(); ++i) {
    Node& node = nodes_[i];
    const NodeEntry* const entry = map_->FindNode(node.name);
    if (!node.runs && entry != nullptr) node.dead_boot = entry->boot;
    if (!IsMember(i)) continue;
    node.was_member = true;
    node.away = false;
  }
}

void Roster::OnStarted(size_t node) { nodes_[node].runs = true; }

absl::Duration Roster::OnDeath(size_t index) {
  Node& node = nodes_[index];
  node.failed_starts = node.was_member ? 0 : std::min(node.failed_starts + 1, kFailedStartsMax);
  node.runs = node.was_member = false;
  if (const NodeEntry* entry = map_->FindNode(node.name)) node.dead_boot = entry->boot;
  if (node.failed_starts == kFailedStartsMax) node.away = true;
  return kFirstRestartPause * (1 << node.failed_starts);
}

bool Roster::IsMember(size_t index) const {
  const Node& node = nodes_[index];
  const NodeEntry* const entry = map_->FindNode(node.name);
  return node.runs && entry != nullptr && entry->boot > node.dead_boot &&
         entry->state == NodeState::kUp;
}

bool Roster::IsWhole() const {
  size_t members = 0;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!IsMember(i) && !nodes_[i].away) return false;
    members += IsMember(i);
  }
  const size_t replicas = std::min<size_t>(members, map_->config.replicas);
  return members > 0 && VotersAreWhole(*map_) &&
         std::ranges::all_of(map_->shards, [replicas](const ShardEntry& shard) {
           return shard.state == ShardState::kActive && shard.isr.size() >= replicas;
         });
}

bool Roster::Lives(const VoterId& voter) const {
  const auto node = std::ranges::find(nodes_, voter.node, &Node::name);
  if (node == nodes_.end()) return true;  // Somebody else has added this node to the cluster.
  const NodeEntry* const entry = map_->FindNode(voter.node);
  return node->runs && entry != nullptr && entry->boot > node->dead_boot &&
         (voter.id == entry->nonce || voter.id == entry->storage);
}

std::optional<std::string> Roster::WhyLost(absl::Time now) {
  const auto& voters = map_->voters;
  const auto dead = static_cast<size_t>(
      std::ranges::count_if(voters, [this](const VoterId& voter) { return !Lives(voter); }));
  if (HasLasted(2 * dead >= voters.size(), now, outvoted_since_)) {
    return absl::StrCat(dead, " of its ", voters.size(),
                        " voting nodes died before they were replaced");
  }
  if (std::ranges::count(map_->shards, ShardState::kLost, &ShardEntry::state) > 0) {
    return "all nodes with replicas of a part of its state have died";
  }
  return std::nullopt;
}

bool Roster::StandsStill(absl::Time now, size_t index) {
  Node& node = nodes_[index];
  const NodeEntry* const entry = map_->FindNode(node.name);
  const bool down = entry == nullptr || entry->state == NodeState::kDown;
  return HasLasted(node.was_member && down, now, node.down_since);
}

}  // namespace troupe
