#include "troupe/ops/status/cluster_log.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

constexpr absl::Duration kSameSeries = absl::Seconds(10);

// Returns which nodes have taken over shards from the process with the boot number `boot`, such as
// "n1 took over 43 of its shards, n3 took over 42".
std::string WhoTookOver(Boot boot, const ClusterState& before, const ClusterState& after) {
  std::map<std::string, size_t> counts;
  const size_t known = std::min(before.shards.size(), after.shards.size());
  for (ShardId id = 0; id < known; ++id) {
    if (before.shards[id].primary != boot || after.shards[id].primary == boot) continue;
    const NodeEntry* next = after.FindBoot(after.shards[id].primary);
    if (next != nullptr) ++counts[next->name];
  }
  std::vector<std::string> parts;
  for (const auto& [node, count] : counts) {
    parts.push_back(
        absl::StrCat(node, " took over ", count, parts.empty() ? " of its shards" : ""));
  }
  return absl::StrJoin(parts, ", ");
}

size_t CountIn(const ClusterState& map, ShardState state) {
  return static_cast<size_t>(std::ranges::count(map.shards, state, &ShardEntry::state));
}

}  // namespace

const char* NameOf(Grade grade) {
  switch (grade) {
    case Grade::kGood:
      return "good";
    case Grade::kWarning:
      return "warning";
    case Grade::kBad:
      return "bad";
  }
  return "";
}

void ClusterLog::OnMap(SharedMap map, absl::Time now) {
  if (map == nullptr) return;
  const SharedMap before = map_;
  const bool same = before != nullptr && before->cluster == map->cluster;
  if (same && map->version <= before->version) return;
  map_ = std::move(map);
  if (!same) return;
  CompareNodes(*before, *map_, now);
  CompareShards(*before, *map_, now);
}

void ClusterLog::OnFrozenShards(uint64_t count, absl::Time now) {
  if (map_ == nullptr || std::exchange(is_frozen_, count > 0) == (count > 0)) return;
  if (count == 0) return Add(now, Grade::kGood, "majority", "A majority of the voters is back");
  const size_t all = map_->shards.size();
  Add(now, Grade::kBad, "majority",
      absl::StrCat("The voters have lost their majority, so no write is served",
                   count == all ? "" : absl::StrCat(" in ", count, " of the ", all, " shards")));
}

void ClusterLog::CompareNodes(const ClusterState& before, const ClusterState& after,
                              absl::Time now) {
  for (const NodeEntry& node : after.nodes) {
    const NodeEntry* old = before.FindNode(node.name);
    const bool was_in = old != nullptr && old->state != NodeState::kLeft;
    const bool again = was_in && old->boot != node.boot;
    if (was_in && !again && old->state == node.state) continue;
    switch (node.state) {
      case NodeState::kUp:
        Add(now, Grade::kGood, node.name,
            absl::StrCat(node.name, again    ? " was started again"
                                    : was_in ? " is back"
                                             : " has joined"));
        break;
      case NodeState::kDraining:
        Add(now, Grade::kWarning, node.name,
            absl::StrCat(node.name, node.stopping() ? " is stopping" : " is draining",
                         ", and hands over its shards"));
        break;
      case NodeState::kDown: {
        const std::string heirs = WhoTookOver(node.boot, before, after);
        Add(now, node.will_return ? Grade::kWarning : Grade::kBad, node.name,
            absl::StrCat(node.name,
                         node.will_return ? " was stopped" : " did not answer and was marked down",
                         heirs.empty() ? "" : ": ", heirs));
        break;
      }
      case NodeState::kLeft:
        if (!was_in) break;
        Add(now, Grade::kGood, node.name,
            absl::StrCat(node.name, old->replaced ? " was replaced, and is forgotten"
                                    : old->state == NodeState::kDown ? " is forgotten"
                                                                     : " has left"));
        break;
    }
  }
}

void ClusterLog::CompareShards(const ClusterState& before, const ClusterState& after,
                               absl::Time now) {
  for (const auto& [state, text] :
       {std::pair(ShardState::kNoPrimary, " cannot be called, because nodes are down"),
        std::pair(ShardState::kLost, " lost all replicas")}) {
    const size_t old = CountIn(before, state), count = CountIn(after, state);
    if (count > old) {
      Add(now, Grade::kBad, "shards",
          absl::StrCat(count - old, count - old == 1 ? " shard" : " shards", text));
    }
    if (count == 0 && old > 0) Add(now, Grade::kGood, "shards", "All shards can be called again");
  }
  std::map<std::string, size_t> primaries, replicas;
  const size_t known = std::min(before.shards.size(), after.shards.size());
  for (ShardId id = 0; id < known; ++id) {
    const ShardEntry &old = before.shards[id], &shard = after.shards[id];
    const NodeEntry* from = after.FindBoot(old.primary);
    const NodeEntry* to = after.FindBoot(shard.primary);
    const bool moved = from != nullptr && to != nullptr && from != to;
    if (moved && from->state != NodeState::kDown) ++primaries[to->name];
    for (const ReplicaId replica : shard.isr) {
      const NodeEntry* node = after.FindBoot(replica);
      const bool arrived = std::ranges::binary_search(old.learners, replica);
      if (arrived && node != nullptr) ++replicas[node->name];
    }
  }
  for (const auto& [node, count] : primaries) AddMoves(now, node, count, " now serves ");
  for (const auto& [node, count] : replicas)
    AddMoves(now, node, count, " has received replicas of ");
}

void ClusterLog::Add(absl::Time now, Grade grade, std::string subject, std::string text) {
  events_.push_back({now, grade, std::move(subject), std::move(text)});
  if (events_.size() > kEventsMax) events_.pop_front();
}

// Adds an event such as "n4 now serves 12 more shards". If the log already has an event with the
// same node and the same words that is not older than kSameSeries, the new event replaces it and
// counts the shards of both.
void ClusterLog::AddMoves(absl::Time now, const std::string& to, size_t count, const char* what) {
  const std::string key = absl::StrCat(to, what);
  auto same = std::ranges::find_if(events_, [&](const ClusterEvent& event) {
    return event.to == key && event.at + kSameSeries > now;
  });
  if (same != events_.end()) {
    count += same->count;
    events_.erase(same);
  }
  Add(now, Grade::kGood, "moves",
      absl::StrCat(key, count, count == 1 ? " more shard" : " more shards"));
  events_.back().to = key;
  events_.back().count = count;
}

}  // namespace troupe
