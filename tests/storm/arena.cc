// Arena decides which nodes a fault may strike, and ends and starts nodes. Storm decides when
// faults begin and end.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/membership/map/placement.h"
#include "troupe/storm/nemesis.h"

namespace troupe::sim {
namespace {

constexpr size_t kRunningMax = 3;
constexpr size_t kSaidMax = 40;
constexpr absl::Duration kLeaveLimit = absl::Seconds(10);
constexpr absl::Duration kFaultMax = absl::Seconds(4);
constexpr absl::Duration kPauseMax = absl::Seconds(2);

}  // namespace

size_t LostVotesMax(const ClusterState& map) {
  const size_t fewest = std::min(map.voters.size(), WantedVoters(map).size());
  return std::max<size_t>(1, (fewest - 1) / 2);
}

std::vector<std::string> Arena::Living() const {
  std::vector<std::string> living;
  for (const auto& name : cluster.names()) {
    if (cluster.has(name) && !cluster.leaving(name)) living.push_back(name);
  }
  return living;
}

std::string Arena::OneOf(const std::vector<std::string>& names) {
  return names.empty() ? "" : names[random.Below(names.size())];
}

std::string Arena::Victim(SimDiskAfter disk) {
  auto living = Living();
  std::erase_if(living, [&](const std::string& name) { return !MayLose(name, disk); });
  return OneOf(living);
}

absl::Duration Arena::Within(absl::Duration most) {
  return absl::Trunc(most * random.Unit(), absl::Microseconds(1));
}

SharedMap Arena::Map() {
  auto map = cluster.NewestMap();
  if (map && (!seen || map->version > seen->version)) seen = map;
  if (seen) std::erase_if(erased, [&](const auto& name) { return HasJoined(name, *seen); });
  return seen;
}

// Returns true if the cluster map lists the node's running process, and not a process from before
// the node's last restart.
bool Arena::HasJoined(const std::string& name, const ClusterState& map) const {
  const auto* entry = map.FindNode(name);
  return entry != nullptr && cluster.has(name) &&
         cluster.node(name).membership().boot() == entry->boot;
}

// Returns true if the cluster survives when this node is lost forever: each shard keeps enough
// replicas on other nodes, and a majority of the voters (the nodes that decide on the cluster map)
// still remember their votes, in memory or on disk.
bool Arena::MayLose(const std::string& name, SimDiskAfter disk) {
  auto map = Map();
  if (!map) return false;
  auto runs = [&](const std::string& node) {
    return node != name && cluster.has(node) && !cluster.leaving(node);
  };
  const auto& names = cluster.names();
  if (std::ranges::any_of(names, [&](auto& node) { return node != name && IsSetBack(node); })) {
    return false;
  }
  auto remembers = [&](const VoterId& voter) {
    if (gone.contains(voter)) return false;
    if (voter.node == name) return KeepsDisk(name, disk);
    if (erased.contains(voter.node)) return false;
    return runs(voter.node) || std::find(cluster.names().begin(), cluster.names().end(),
                                         voter.node) != cluster.names().end();
  };
  auto without = erased;
  without.insert(name);
  if (!KeepsDisk(name, disk) && without.size() > LostVotesMax(*map)) return false;
  for (const auto* voters : {&map->voters, &map->pending}) {
    const auto left = std::count_if(voters->begin(), voters->end(), remembers);
    if (!voters->empty() && static_cast<size_t>(left) * 2 <= voters->size()) return false;
  }
  if (budget == FaultBudget::kBeyond) return true;
  return std::all_of(map->shards.begin(), map->shards.end(), [&](const ShardEntry& shard) {
    auto kept = [&](ReplicaId replica) {
      const auto* node = map->FindBoot(replica);
      return node != nullptr && runs(node->name) &&
             cluster.node(node->name).membership().boot() == replica;
    };
    size_t left = 0, lost = 0;
    for (const auto* replicas : {&shard.isr, &shard.elr}) {
      for (ReplicaId replica : *replicas) kept(replica) ? ++left : ++lost;
    }
    // The next map may turn a learner (a replica that is still catching up) into an in-sync
    // replica, and drop earlier replicas. So a lost learner counts as a lost replica.
    for (ReplicaId replica : shard.learners) lost += kept(replica) ? 0 : 1;
    // The next map may shrink the ISR (the in-sync replicas) to any min_isr of its replicas. At
    // least one of those must survive, so the number of lost replicas must stay below min_isr.
    return shard.state == ShardState::kLost ||
           (left > 0 && lost < map->min_isr(static_cast<ShardId>(&shard - map->shards.data())));
  });
}

bool Arena::MayLoseAll() {
  const auto map = Map();
  if (!map || !erased.empty() || !std::ranges::all_of(map->roles, &RoleEntry::durable))
    return false;
  return std::all_of(cluster.names().begin(), cluster.names().end(), [&](const auto& name) {
    return KeepsDisk(name, SimDiskAfter::kKeep) && !unreadable.contains(name) && !IsSetBack(name);
  });
}

bool Arena::IsSetBack(const std::string& name) {
  if (!set_back.contains(name)) return false;
  if (!cluster.has(name) || !cluster.stable()) return true;
  bool unchecked = false;
  cluster.node(name).ForEachReplica([&](const ShardReplica& replica) {
    unchecked |= replica.unchecked() || replica.view().map_version == 0;
  });
  if (!unchecked) set_back.erase(name);
  return unchecked;
}

bool Arena::KeepsDisk(const std::string& name, SimDiskAfter disk) const {
  return disk == SimDiskAfter::kKeep && !torn_disks.contains(name) &&
         !cluster.options().diskless.contains(name);
}

void Arena::NoteLoss(const std::string& name, SimDiskAfter disk) {
  auto map = Map();
  if (cluster.has(name)) last_voters[name] = cluster.node(name).membership().voter();
  if (!map || KeepsDisk(name, disk)) return;
  erased.insert(name);
  // Records in `gone` that this node's votes are lost. The node may be in no map yet, and still
  // become a voter after its death, if its request to join is under way. So its voter id is
  // taken from `last_voters` as well as from the map.
  if (auto voter = last_voters.find(name); voter != last_voters.end()) gone.insert(voter->second);
  if (const auto* entry = map->FindNode(name)) {
    gone.insert({name, entry->storage.IsZero() ? entry->nonce : entry->storage});
  }
  for (const auto* voters : {&map->voters, &map->pending}) {
    for (const auto& voter : *voters) {
      if (voter.node == name) gone.insert(voter);
    }
  }
}

void Arena::Kill(const std::string& name, SimDiskAfter disk) {
  NoteLoss(name, disk);
  cluster.Kill(name, disk);
}

// Tells the node to leave the cluster, and returns without waiting. The node runs on until the
// cluster no longer needs its replicas. Injected faults can delay that, so the node may still be
// running when the simulation stops injecting faults.
void Arena::Leave(const std::string& name) {
  NoteLoss(name, SimDiskAfter::kKeep);
  cluster.Leave(name, kLeaveLimit);
}

void Arena::Stop(const std::string& name) {
  if (cluster.options().diskless.contains(name)) return Leave(name);
  NoteLoss(name, SimDiskAfter::kKeep);
  cluster.Stop(name, kLeaveLimit);
}

void Arena::PowerOff(const std::string& name, SimDiskAfter disk) {
  NoteLoss(name, disk);
  cluster.PowerOff(name, disk);
}

void Arena::Start(const std::string& name) {
  if (cluster.has(name)) return;
  unreadable.erase(name);
  auto started = cluster.TryRestart(name);
  if (started.ok()) return;
  if (absl::IsUnavailable(started)) {
    unreadable.insert(name);
    return;
  }
  NoteLoss(name, SimDiskAfter::kErase);
  cluster.world().disk(name).Erase();
  cluster.Restart(name);
}

void Arena::DiskIsBack(const std::string& name) {
  if (unreadable.contains(name)) Start(name);
}

// ---- Storm

void Storm::Begin(const Nemesis& nemesis) {
  const absl::Time now = arena_.cluster.world().Now();
  if (said_.size() == kSaidMax) said_.erase(said_.begin());
  said_.push_back(
      absl::StrCat(absl::FormatDuration(now - absl::UnixEpoch()), " ", std::string(nemesis.name)));
  auto end = nemesis.begin(arena_);
  if (end) running_.push_back({std::move(end), now + arena_.Within(kFaultMax)});
}

void Storm::EndThose(absl::Time until) {
  for (size_t i = 0; i < running_.size();) {
    if (running_[i].until > until) {
      ++i;
      continue;
    }
    auto end = std::move(running_[i].end);
    running_.erase(running_.begin() + static_cast<ptrdiff_t>(i));
    end();
  }
}

void Storm::Rage(absl::Duration duration) {
  auto& cluster = arena_.cluster;
  const absl::Time end = cluster.world().Now() + duration;
  while (cluster.world().Now() < end) {
    cluster.Run(std::min(arena_.Within(kPauseMax), end - cluster.world().Now()));
    EndThose(cluster.world().Now());
    if (nemeses_.empty() || running_.size() >= kRunningMax) continue;
    Begin(*nemeses_[arena_.random.Below(nemeses_.size())]);
  }
}

void Storm::Heal() {
  EndThose(absl::InfiniteFuture());
  auto& cluster = arena_.cluster;
  auto& world = cluster.world();
  cluster.Heal();
  for (const auto& name : std::vector(cluster.names())) {
    for (auto fault : {SimDiskFault::kFail, SimDiskFault::kFull, SimDiskFault::kStall,
                       SimDiskFault::kTorn, SimDiskFault::kSlow}) {
      world.disk(name).Clear(fault);
    }
    if (cluster.paused(name)) cluster.Resume(name);
    if (!cluster.leaving(name)) arena_.Start(name);
  }
  cluster.RunUntil(
      [&] {
        return std::none_of(cluster.names().begin(), cluster.names().end(),
                            [&](const auto& name) { return cluster.leaving(name); });
      },
      kLeaveLimit * 3);
  // Restarts nodes whose process has ended although, according to the map, they have not left.
  for (const auto& node : arena_.Map()->nodes) {
    if (node.state != NodeState::kLeft && !cluster.has(node.name)) arena_.Start(node.name);
  }
  arena_.torn_disks.clear();
}

}  // namespace troupe::sim
