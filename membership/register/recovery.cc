#include "troupe/membership/register/recovery.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

// Each recovery begins a new generation of the register. The map versions of a generation start
// 2^32 above the start of the previous generation. So they are higher than all earlier versions,
// because no generation makes that many changes.
constexpr int kGenerationShift = 32;

// Returns true if each shard that could elect `node` from its disk can also elect a survivor that
// runs on its original data directory.
bool OriginalsReplace(const NodeEntry& node, const ClusterState& map,
                      std::span<const SurvivorState> survivors) {
  const auto is_original = [&](ReplicaId replica) {
    const NodeEntry* holder = map.FindBoot(replica);
    return holder != nullptr && !holder->storage.IsZero() &&
           std::ranges::any_of(survivors, [&](const SurvivorState& one) {
             return one.node == holder->name && one.storage == holder->storage;
           });
  };
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ReplicaSet electable = Union(map.shards[id].isr, map.shards[id].elr);
    if (!map.IsDurable(id) || !Contains(electable, node.boot)) continue;
    if (std::ranges::none_of(electable, is_original)) return false;
  }
  return true;
}

// Sets the state of `node` in the first map after the recovery. If the node's process survived,
// nothing changes. If only its disk or a copy of the disk survived, the node is down until it joins
// again and keeps the replicas on its disk. Otherwise the node counts as having left. That also
// holds if it has a copied disk that no shard needs, because the copy may be old.
void Outlive(NodeEntry& node, const ClusterState& map, std::span<const SurvivorState> survivors) {
  const auto survivor = std::ranges::find(survivors, node.name, &SurvivorState::node);
  const bool there = survivor != survivors.end();
  if (there && survivor->nonce == node.nonce) return;
  const bool kept = there && HasDiskOf(*survivor, node) &&
                    (survivor->storage == node.storage || !OriginalsReplace(node, map, survivors));
  if (!map.IsOnDisk() || !kept || node.state == NodeState::kLeft) {
    node.state = NodeState::kLeft;
    return;
  }
  node.state = NodeState::kDown;
  node.storage = survivor->storage;
}

}  // namespace

bool HasDiskOf(const SurvivorState& survivor, const NodeEntry& node) {
  if (survivor.node != node.name || node.storage.IsZero()) return false;
  if (survivor.storage == node.storage) return true;
  return survivor.copy_of == node.storage && std::ranges::count(survivor.nonces, node.nonce) > 0;
}

std::vector<std::string> WithoutDisk(const ClusterState& map,
                                     std::span<const SurvivorState> survivors) {
  std::vector<std::string> missing;
  for (const NodeEntry& node : map.nodes) {
    const bool there =
        std::any_of(survivors.begin(), survivors.end(), [&](const SurvivorState& one) {
          return HasDiskOf(one, node) || (one.node == node.name && node.storage.IsZero());
        });
    if (!there && node.state != NodeState::kLeft) missing.push_back(node.name);
  }
  return missing;
}

// Returns the newest value that may have been chosen. The newest map is not enough: a value may
// have been chosen although no survivor has learned of it. So the function also looks at the values
// that the survivors accepted as voters. The value with the highest ballot includes all changes
// that were chosen before.
absl::StatusOr<ClusterState> NewestOf(std::span<const SurvivorState> survivors) {
  SharedMap newest;
  const AcceptorState* last = nullptr;
  for (const SurvivorState& one : survivors) {
    if (one.map != nullptr) {
      if (newest != nullptr && newest->cluster != one.map->cluster) {
        return absl::FailedPreconditionError(absl::StrCat(
            "node ", one.node, " is of another cluster, ", one.map->cluster.ToString()));
      }
      if (newest == nullptr || IsNewer(*one.map, *newest)) newest = one.map;
    }
    const AcceptorState& acceptor = one.acceptor;
    if (acceptor.value == nullptr) continue;
    if (last == nullptr || acceptor.accepted > last->accepted) last = &acceptor;
  }
  if (newest == nullptr) return absl::NotFoundError("no survivor has a cluster map");
  if (last != nullptr) {
    auto accepted = StateOf(*last->value);
    const bool follows = accepted.ok() && accepted->cluster == newest->cluster &&
                         accepted->generation == newest->generation;
    if (follows && IsNewer(*accepted, *newest)) return *std::move(accepted);
  }
  return *newest;
}

absl::StatusOr<ClusterState> NextGeneration(const ClusterState& newest, uint64_t generation,
                                            const Founder& founder,
                                            std::span<const SurvivorState> survivors) {
  if (generation <= newest.generation) {
    return absl::FailedPreconditionError(
        "another node knows of a later recovery of the cluster: ask the others");
  }
  ClusterState next = newest;
  next.generation = generation;
  next.version = std::max(newest.version + 1, (generation - 1) << kGenerationShift);
  for (NodeEntry& node : next.nodes) Outlive(node, newest, survivors);
  next.voters = {VoterOf(founder.name, founder.nonce, founder.storage)};
  next.pending.clear();
  LowerMinIsr(next);
  UpdateShards(newest, next, 0);
  const NodeEntry* entry = next.FindNode(founder.name);
  if (entry == nullptr || entry->nonce != founder.nonce) {
    // True if the founder runs on the data directory of the process that it replaces. In this case,
    // Outlive() has set the founder's node to down, because the node's disk survived.
    const bool lock = entry != nullptr && entry->state == NodeState::kDown &&
                      !founder.storage.IsZero() && entry->storage == founder.storage;
    Join command{founder.name,
                 founder.nonce,
                 entry == nullptr ? 0 : entry->boot,
                 lock,
                 founder.addresses,
                 founder.zone,
                 founder.roles,
                 founder.storage,
                 founder.types,
                 founder.retires,
                 founder.disk_is_damaged,
                 founder.build};
    command.workers = founder.workers;
    command.known_level = founder.known_level;
    command.troupe_version = founder.troupe_version;
    auto joined = Apply(next, command);
    if (!joined.ok()) return joined.status();
    next = std::move(joined->state);
  }
  for (ShardId id = 0; id < next.shards.size(); ++id) {
    ShardEntry& shard = next.shards[id];
    if (!next.IsDurable(id)) continue;
    // A surviving disk may know a higher epoch than the maps of the survivors show.
    shard.epoch += kEpochSpan;
    shard.isr_version += 1;
  }
  RaiseMinIsr(next);
  if (absl::Status valid = Validate(next); !valid.ok()) return valid;
  return next;
}

Ballot BallotAbove(std::span<const SurvivorState> survivors, const Founder& founder) {
  uint64_t round = 0;
  for (const SurvivorState& one : survivors) {
    round = std::max({round, one.acceptor.promised.round, one.acceptor.accepted.round});
  }
  return {round + 1, founder.name, founder.nonce};
}

}  // namespace troupe
