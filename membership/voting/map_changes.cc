#include "troupe/membership/voting/map_changes.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

auto CountLost(const ClusterState& map) {
  return std::ranges::count(map.shards, ShardState::kLost, &ShardEntry::state);
}

}  // namespace

void LogMapChanges(const Log& log, const SharedMap& before, const ClusterState& map) {
  for (const NodeEntry& node : map.nodes) {
    const NodeEntry* old = before == nullptr ? nullptr : before->FindNode(node.name);
    if (old != nullptr && old->boot == node.boot && old->state == node.state) continue;
    log.Info("node is now", {{"name", node.name},
                             {"boot", node.boot},
                             {"state", Name(node.state)},
                             {"version", map.version}});
  }
  const auto lost = CountLost(map);
  if (lost > (before == nullptr ? 0 : CountLost(*before))) {
    log.Warning(
        "shards are LOST: every node that had a replica in memory was restarted or is gone; their "
        "actors start empty after `troupe recover`",
        {{"shards", lost}});
  }
  if (CountUp(map) == 2 && (before == nullptr || CountUp(*before) == 1)) {
    log.Info(
        "a cluster of two nodes survives only the loss of the node that does not vote; with three "
        "nodes, it survives the loss of any one node");
  }
  if (before == nullptr || before->voters != map.voters) {
    log.Info("voters",
             {{"names", absl::StrJoin(map.voters, ",", [](std::string* out, const VoterId& v) {
                 absl::StrAppend(out, v.node);
               })}});
  }
}

}  // namespace troupe
