// Prefix: a short script that begins a simulated run. It brings the cluster into a situation in
// which errors in the protocol become visible. Stage: the actions that such scripts use.
//
// Random faults rarely show errors in leases and elections, so every second seed begins with one of
// these scripts. The seed also decides which nodes a script strikes, and when. A script lets time
// pass, but does not end its faults: the caller of the script ends them later.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/membership/map/placement.h"
#include "troupe/runtime/random.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/ledger.h"

namespace troupe::sim {

struct Stage {
  Cluster& cluster;
  Ledgers& ledgers;
  Random random;
  std::vector<std::string> clients;
  std::string reader;
  std::function<bool()> over = [] { return false; };  // Returns true when the trial is over.
  // Nodes that died but kept their vote on disk.
  std::set<std::string> kept = {};

  void Run(absl::Duration most);  // Lets a random time pass, up to `most`.
  bool Until(std::function<bool()> done, absl::Duration limit);
  std::string Anyone();
  std::string AnyLedger();
  // The node that is the primary for a random ledger (ledger.h); empty if there is none now.
  std::string AnyPrimary();
  // The node that is the primary for the ledger; empty if there is none now.
  std::string LeaderOf(const std::string& ledger) const;
  bool AnotherLeads(const std::string& ledger, const std::string& than) const;
  uint64_t MapVersion() const;                // Version of the newest map, or 0 if there is no map.
  bool Leads(const std::string& name) const;  // True if the node is the primary of any shard.
  // Returns true if a replica on this node is in the given set of any shard. `set` says which set,
  // for example &ShardEntry::isr for the in-sync replicas.
  bool IsIn(const std::string& name, ReplicaSet ShardEntry::*set) const;
  bool IsInSync(const std::string& name) const;
  // Returns a random client, most often the one that only reads (see LedgerOptions).
  std::string AnyClient() {
    return random.Chance(0.6) ? reader : clients[random.Below(clients.size())];
  }
  std::vector<std::string> Others(const std::string& name);
  // Partitions the network so that `name` and the machines in `with` reach each other and no
  // others.
  void CutOff(const std::string& name, const std::vector<std::string>& with);
  // Cuts the node off from all machines except those in `with`. Sometimes first resets the node's
  // connections and refuses new ones. In this case, the cluster marks the node down at once,
  // while the node's leases are still valid.
  void StrikeOut(const std::string& name, const std::vector<std::string>& with);
  // Cuts all links between the machines in `one` and those in `other`.
  void Part(const std::vector<std::string>& one, const std::vector<std::string>& other);
  // Kills the node, unless the cluster could not recover from that.
  void Kill(const std::string& name, SimDiskAfter disk);
  void StartAll();  // Starts all dead nodes.
  bool IsWell(const std::string& name) const;
  bool MayLose(const std::string& name) const;
  bool Remembers(const ClusterState& map, const VoterId& voter) const;
  SimDiskAfter AnyDisk() { return random.Chance(0.5) ? SimDiskAfter::kKeep : SimDiskAfter::kErase; }
  // Causes one random fault, which lasts until HealAll().
  void Strike();
  void HealAll();
};

struct Prefix {
  std::string_view name;
  void (*play)(Stage& stage);
  // When the script runs: before the nodes have created a cluster, or when the cluster is complete
  // and clients call it.
  enum class Begins : uint8_t { kFounding, kWhole } begins = Begins::kWhole;
};
const std::vector<Prefix>& AllPrefixes();

}  // namespace troupe::sim
