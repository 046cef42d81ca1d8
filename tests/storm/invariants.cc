#include "troupe/storm/invariants.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"

namespace troupe::sim {

void Invariants::Step() {
  bool news = false;
  for (const auto& name : cluster_.names()) {
    if (!cluster_.has(name)) continue;
    if (auto map = cluster_.node(name).membership().map()) news = TakeMap(name, map) || news;
  }
  voters_.Step();
  const ClusterState* newest = maps_.empty() ? nullptr : maps_.rbegin()->second.get();
  if (news) voters_.CheckHeld(*newest);
  replicas_.Step(newest, news);
}

// ---- Maps

bool Invariants::TakeMap(const std::string& node, const SharedMap& map) {
  const Boot boot = cluster_.node(node).membership().boot();
  SharedMap& last = seen_[{node, boot}];
  if (last == map) return false;
  // Checks only nodes that have joined (boot number other than 0). Before that, a restarted
  // node may have an old map from its disk, which is no error.
  if (boot != 0 && last && map->version < last->version) {
    problem_("map falls",
             absl::StrCat(node, " goes from map ", last->version, " back to ", map->version));
  }
  last = map;
  auto [it, fresh] = maps_.try_emplace(map->version, map);
  if (!fresh) {
    if (!(*it->second == *map)) {
      problem_("one chain", absl::StrCat("map ", map->version, " of ", node,
                                         " differs from the map with this version on other nodes"));
    }
    return true;
  }
  if (it != maps_.begin()) CompareMaps(*std::prev(it)->second, *map);
  if (auto next = std::next(it); next != maps_.end()) CompareMaps(*map, *next->second);
  return true;
}

void Invariants::CompareMaps(const ClusterState& older, const ClusterState& newer) {
  const auto wrong = [&](const auto&... words) {
    problem_("one chain", absl::StrCat("map ", newer.version, " does not follow from ",
                                       older.version, ": ", words...));
  };
  if (older.cluster != newer.cluster || older.generation > newer.generation) {
    return wrong("the cluster has changed, or the generation falls");
  }
  const bool as_set = older.config.min_isr_setting == newer.config.min_isr_setting;
  const auto left = [](const ClusterState& map) {
    return std::count_if(map.nodes.begin(), map.nodes.end(),
                         [](const NodeEntry& node) { return node.state == NodeState::kLeft; });
  };
  bool falls = false;
  for (size_t i = 0; i < older.roles.size(); ++i) {
    if (i >= newer.roles.size() || newer.roles[i].shards != older.roles[i].shards) {
      return wrong("the shards of role ", older.roles[i].name, " have changed");
    }
    falls = falls || newer.roles[i].min_isr < older.roles[i].min_isr;
  }
  if (newer.version == older.version + 1 && falls && as_set &&
      older.generation == newer.generation && left(newer) == left(older)) {
    return wrong("min_isr falls, although no node has left");
  }
  for (const NodeEntry& before : older.nodes) {
    const NodeEntry* after = newer.FindNode(before.name);
    if (after == nullptr) continue;  // The map has dropped the node, long after the node left.
    if (after->boot < before.boot) return wrong("the boot of ", before.name, " falls");
    if (after->boot != before.boot) continue;
    if (after->readmissions < before.readmissions) {
      return wrong("the readmission count of ", before.name, " falls");
    }
    if (after->nonce != before.nonce) return wrong("a boot of ", before.name, " has two nonces");
  }
  for (const NodeEntry& after : newer.nodes) {
    const NodeEntry* before = older.FindNode(after.name);
    const bool fresh = before == nullptr || before->boot != after.boot;
    if (fresh && after.boot <= older.version) {
      return wrong("node ", after.name, " appears with the boot of an older version");
    }
  }
  const size_t shards = std::min(older.shards.size(), newer.shards.size());
  for (ShardId id = 0; id < shards; ++id) CompareShards(id, older, newer);
}

void Invariants::CompareShards(ShardId id, const ClusterState& older, const ClusterState& newer) {
  const auto wrong = [&](const char* what) {
    problem_("epochs", absl::StrCat("shard ", id, ", map ", older.version, " to ", newer.version,
                                    ": ", what));
  };
  const ShardEntry &before = older.shards[id], &after = newer.shards[id];
  if (after.state == ShardState::kLost && before.state != ShardState::kLost) {
    CheckLoss(id, older, newer);
  }
  if (after.lineage < before.lineage) return wrong("the lineage falls");
  if (after.epoch < before.epoch) return wrong("the epoch falls");
  if (after.isr_version < before.isr_version) return wrong("the isr_version falls");
  const bool led = before.primary != 0 && after.primary != 0;
  if (after.epoch == before.epoch && led && after.primary != before.primary) {
    return wrong("one epoch has two primaries");
  }
  if (after.isr_version == before.isr_version && after.isr != before.isr) {
    return wrong("the isr changes under one isr_version");
  }
  if (newer.version == older.version + 1) CompareSets(id, older, newer);
}

namespace {

// Returns true if, according to the map `newer`, the node has been started again with the disk
// that has its replica of the shard. A node that has lost its vote keeps it under a new storage id.
bool KeepsReplica(ShardId id, const NodeEntry& node, const ClusterState& newer) {
  const NodeEntry* next = newer.FindNode(node.name);
  return next != nullptr && next->boot != node.boot && !node.storage.IsZero() &&
         newer.IsDurable(id) && HasElectableReplica(newer, next->boot);
}

// Returns shard `id` as the map `older` has it, but with its replicas named as in the map `newer`,
// so that the two can be compared. A map names each replica by its node's boot number, which
// changes at each restart. So a replica that survived a restart has a new name in `newer` (P3.18).
ShardEntry AsNamed(ShardId id, const ClusterState& older, const ClusterState& newer) {
  ShardEntry shard = older.shards[id];
  for (ReplicaSet* set : {&shard.isr, &shard.elr}) {
    for (ReplicaId& replica : *set) {
      const NodeEntry* node = older.FindBoot(replica);
      if (node != nullptr && KeepsReplica(id, *node, newer))
        replica = newer.FindNode(node->name)->boot;
    }
    std::sort(set->begin(), set->end());
  }
  return shard;
}

}  // namespace

// Checks the rules for in-sync sets (docs/protocol.md P3.7) for one shard in two successive maps.
// Skips most checks if the shard's sets changed more than once between the two maps.
void Invariants::CompareSets(ShardId id, const ClusterState& older, const ClusterState& newer) {
  const auto wrong = [&](const char* what) {
    const auto set = [](const ReplicaSet& replicas) { return absl::StrJoin(replicas, ","); };
    const ShardEntry &a = older.shards[id], &b = newer.shards[id];
    problem_("replica sets",
             absl::StrCat("shard ", id, ", map ", older.version, " to ", newer.version, ": ", what,
                          "; isr {", set(a.isr), "} elr {", set(a.elr), "} learners {",
                          set(a.learners), "} to isr {", set(b.isr), "} elr {", set(b.elr),
                          "} learners {", set(b.learners), "}"));
  };
  const ShardEntry before = AsNamed(id, older, newer);
  const ShardEntry& after = newer.shards[id];
  const bool enough = after.isr.size() >= newer.min_isr(id);
  if (after.state == ShardState::kLost || before.lineage != after.lineage) return;
  if (after.primary != 0 && enough && !after.elr.empty())
    wrong("the elr is not empty, although the isr is large enough");
  if (after.isr_version > before.isr_version + 1) return;
  for (ReplicaId replica : before.isr) {
    if (enough || Contains(after.isr, replica) || Contains(after.elr, replica)) continue;
    const NodeEntry* node = newer.FindBoot(replica);
    if (node != nullptr && node->state != NodeState::kLeft) {
      wrong("a replica that left an isr which is too small is not in the elr");
    }
  }
  for (ReplicaId replica : after.isr) {
    if (Contains(before.isr, replica) || Contains(before.elr, replica) ||
        Contains(before.learners, replica))
      continue;
    wrong("a replica that joined the isr was not a learner before");
  }
  for (ReplicaId replica : after.isr) {
    const NodeEntry* node = newer.FindBoot(replica);
    // A replica must not join the ISR (the in-sync replicas) while its node is marked down.
    // Replicas that were already in the ISR or the ELR (further replicas that can become primary)
    // are exempt: they may become primary even on a node that is down, if the shard has no other
    // replica (P3.11).
    if (Contains(before.isr, replica) || Contains(before.elr, replica)) continue;
    if (node != nullptr && node->state != NodeState::kDown) continue;
    wrong("a replica that joined the isr is on a node that is not up");
  }
}

// Checks a shard that the map declares LOST: the processes that had its last replicas must have
// ended. If a replica was on disk, its storage or its redo log must be gone, too.
void Invariants::CheckLoss(ShardId id, const ClusterState& older, const ClusterState& newer) {
  lost_ = true;
  for (const auto* set : {&older.shards[id].isr, &older.shards[id].elr}) {
    for (ReplicaId replica : *set) {
      const NodeEntry* node = older.FindBoot(replica);
      if (node == nullptr) continue;
      if (KeepsReplica(id, *node, newer)) {
        problem_("lost replicas",
                 absl::StrCat("shard ", id, " is lost after map ", older.version, ", but ",
                              node->name, " still has the storage with its replica"));
      }
      if (!cluster_.has(node->name)) continue;
      if (cluster_.node(node->name).membership().boot() != replica) continue;
      problem_("lost replicas",
               absl::StrCat("shard ", id, " is lost after map ", older.version,
                            ", but the process with its replica on ", node->name, " still runs"));
    }
  }
}

bool Invariants::Healed(absl::Duration limit, const std::function<void()>& meanwhile) {
  const auto is_stable = [&] {
    meanwhile();
    return cluster_.stable();
  };
  if (cluster_.RunUntil(is_stable, limit)) return true;
  problem_("healing", absl::StrCat("the cluster has not recovered ", absl::FormatDuration(limit),
                                   " after healing: ", cluster_.Describe()));
  return false;
}

}  // namespace troupe::sim
