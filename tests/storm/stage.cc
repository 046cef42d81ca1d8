// Stage: functions that cause, end and await faults, for the scripts in prefixes_*.cc and for
// random faults.
#include <algorithm>

#include "troupe/membership/map/placement.h"
#include "troupe/storm/nemesis.h"
#include "troupe/storm/prefixes.h"

namespace troupe::sim {

void Stage::Run(absl::Duration most) {
  const auto time = most * random.Unit();
  cluster.RunUntil([this] { return over(); }, time);
}

bool Stage::Until(std::function<bool()> done, absl::Duration limit) {
  cluster.RunUntil([&] { return over() || done(); }, limit);
  return !over() && done();
}

std::string Stage::Anyone() { return cluster.names()[random.Below(cluster.names().size())]; }

std::string Stage::AnyLedger() {
  const auto& books = ledgers.books();
  auto at = books.begin();
  std::advance(at, static_cast<std::ptrdiff_t>(random.Below(books.size())));
  return at->first;
}

std::string Stage::AnyPrimary() { return cluster.PrimaryOf(Ledgers::IdOf(AnyLedger())); }

std::vector<std::string> Stage::Others(const std::string& name) {
  std::vector<std::string> out;
  for (const auto& other : cluster.names()) {
    if (other != name && cluster.has(other)) out.push_back(other);
  }
  random.Shuffle(out);
  return out;
}

void Stage::CutOff(const std::string& name, const std::vector<std::string>& with) {
  std::vector<std::string> all = cluster.names();
  all.insert(all.end(), clients.begin(), clients.end());
  all.push_back(reader);
  const auto inside = [&](const std::string& machine) {
    return machine == name || std::find(with.begin(), with.end(), machine) != with.end();
  };
  for (const auto& a : all) {
    for (const auto& b : all) {
      if (inside(a) && !inside(b)) cluster.world().Partition(a, b);
    }
  }
}

void Stage::Part(const std::vector<std::string>& one, const std::vector<std::string>& other) {
  for (const auto& a : one) {
    for (const auto& b : other) cluster.world().Partition(a, b);
  }
}

bool Stage::Leads(const std::string& name) const {
  auto map = cluster.NewestMap();
  const Boot boot = cluster.has(name) ? cluster.node(name).membership().boot() : 0;
  return map && std::any_of(map->shards.begin(), map->shards.end(),
                            [&](const ShardEntry& shard) { return shard.primary == boot; });
}

bool Stage::IsIn(const std::string& name, ReplicaSet ShardEntry::*set) const {
  auto map = cluster.NewestMap();
  const Boot boot = cluster.has(name) ? cluster.node(name).membership().boot() : 0;
  return map && boot != 0 &&
         std::any_of(map->shards.begin(), map->shards.end(), [&](const ShardEntry& shard) {
           const ReplicaSet& replicas = shard.*set;
           return std::count(replicas.begin(), replicas.end(), boot) > 0;
         });
}

bool Stage::IsInSync(const std::string& name) const { return IsIn(name, &ShardEntry::isr); }

std::string Stage::LeaderOf(const std::string& ledger) const {
  return cluster.PrimaryOf(Ledgers::IdOf(ledger));
}

bool Stage::AnotherLeads(const std::string& ledger, const std::string& than) const {
  const std::string leader = LeaderOf(ledger);
  return !leader.empty() && leader != than;
}

uint64_t Stage::MapVersion() const {
  auto map = cluster.NewestMap();
  return map ? map->version : 0;
}

void Stage::StrikeOut(const std::string& name, const std::vector<std::string>& with) {
  auto& world = cluster.world();
  if (random.Chance(0.5)) {
    for (const auto& other : Others(name)) {
      world.Refuse(other, name);
      world.ResetConnections(other, name);
    }
    Run(absl::Milliseconds(12));
    for (const auto& other : Others(name)) world.Allow(other, name);
  }
  CutOff(name, with);
}

// Returns true if the node is not paused, and reaches all other nodes.
bool Stage::IsWell(const std::string& name) const {
  return !cluster.paused(name) &&
         std::ranges::all_of(cluster.names(), [&](const std::string& other) {
           return cluster.world().Reaches(name, other);
         });
}

// Returns true if every shard still has a complete replica when this node is lost. A complete
// replica has the changes of all calls that were answered. If the last complete replica were lost,
// no protocol could bring these changes back.
bool Stage::MayLose(const std::string& name) const {
  SharedMap map = cluster.NewestMap();
  if (!map || !cluster.has(name)) return false;
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    const ShardEntry& shard = map->shards[id];
    const auto remains = [&](ReplicaId replica) {
      const NodeEntry* node = map->FindBoot(replica);
      // If the shard needs only one in-sync replica to answer calls, a replica on a paused or
      // cut-off node does not count: the shard may continue without this replica, which then lacks
      // the newest changes.
      return node != nullptr && node->name != name && cluster.has(node->name) &&
             cluster.node(node->name).membership().boot() == replica &&
             (map->min_isr(id) > 1 || IsWell(node->name));
    };
    if (std::none_of(shard.isr.begin(), shard.isr.end(), remains)) return false;
  }
  return true;
}

// Returns true if the voter still knows its votes: because the process that became the voter still
// runs, or because the node's disk has the votes.
bool Stage::Remembers(const ClusterState& map, const VoterId& voter) const {
  const NodeEntry* entry = map.FindNode(voter.node);
  if (entry == nullptr || VoterOf(*entry) != voter) return false;
  if (!cluster.has(voter.node)) return kept.contains(voter.node);
  return cluster.node(voter.node).membership().boot() == entry->boot;
}

void Stage::Kill(const std::string& name, SimDiskAfter disk) {
  if (!MayLose(name)) return;
  const SharedMap map = cluster.NewestMap();
  // A node that keeps its disk also keeps its vote.
  const bool forgets = disk == SimDiskAfter::kErase || cluster.options().diskless.contains(name);
  for (const auto* voters : {&map->voters, &map->pending}) {
    if (voters->empty() || !forgets) continue;
    const auto left = std::count_if(voters->begin(), voters->end(), [&](const VoterId& voter) {
      return voter.node != name && Remembers(*map, voter);
    });
    if (2 * static_cast<size_t>(left) <= voters->size()) return;
  }
  const auto lost =
      std::count_if(cluster.names().begin(), cluster.names().end(), [&](const std::string& other) {
        const NodeEntry* node = map->FindNode(other);
        return other != name && (node == nullptr || !Remembers(*map, VoterOf(*node)));
      });
  if (forgets && static_cast<size_t>(lost) >= LostVotesMax(*map)) return;
  // `kept` lists the dead nodes whose votes are still on their disks. A node does not belong there
  // if it had already lost its votes earlier, even if it keeps its disk now.
  const NodeEntry* entry = map->FindNode(name);
  if (!forgets && entry != nullptr && Remembers(*map, VoterOf(*entry))) {
    kept.insert(name);
  } else {
    kept.erase(name);
  }
  if (random.Chance(0.2)) {
    cluster.PowerOff(name, disk);
  } else {
    cluster.Kill(name, disk);
  }
}

void Stage::StartAll() {
  for (const auto& name : cluster.names()) {
    if (!cluster.has(name)) cluster.Restart(name);
  }
}

void Stage::HealAll() {
  cluster.Heal();
  for (const auto& name : cluster.names()) {
    if (cluster.paused(name)) cluster.Resume(name);
    auto& disk = cluster.world().disk(name);
    disk.Clear(SimDiskFault::kStall);
  }
  StartAll();
}

void Stage::Strike() {
  const std::string primary = AnyPrimary();
  const std::string victim = primary.empty() || random.Chance(0.4) ? Anyone() : primary;
  auto& world = cluster.world();
  const auto others = Others(victim);
  if (!cluster.has(victim) || others.empty()) return StartAll();
  switch (random.Below(11)) {
    case 0:
      return Kill(victim, SimDiskAfter::kErase);
    case 1:
      return Kill(victim, SimDiskAfter::kKeep);
    case 2:
      Kill(victim, AnyDisk());
      return StartAll();
    case 3:
      return cluster.Pause(victim, random.Chance(0.7) ? SimPause::kProcess : SimPause::kMachine);
    case 4:
      return CutOff(victim, {});
    case 5:
      return CutOff(victim, {AnyClient()});
    case 6:
      return world.Partition(victim, others[0]);
    case 7:
      return world.PartitionOneWay(victim, others[0]);
    case 8:
      return world.PartitionOneWay(others[0], victim);
    case 9:
      for (const auto& other : others) world.ResetConnections(victim, other);
      return world.ResetConnections(victim, AnyClient());
    case 10:
      // The victim now reaches the cluster only through others[0].
      for (size_t i = 1; i < others.size(); ++i) world.Partition(victim, others[i]);
      return;
  }
}

}  // namespace troupe::sim
