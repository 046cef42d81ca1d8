// Invariants: checks what must hold in a simulated cluster at every moment, whatever faults have
// struck the cluster.
//
//   Invariants invariants(cluster, ledgers, problem);
//   cluster.OnStep([&] { invariants.Step(); });
//
// - All nodes see the same history of the cluster map: if two nodes have the same version of the
//   map, the contents are equal. The numbers in the map (boots, readmissions, generations, epochs
//   and isr_versions) never decrease from one version to the next. Each of these numbers keeps its
//   meaning: for example, an epoch of a shard has only one primary.
// - If an in-sync set has fewer than min_isr replicas, each replica that left the set is in the
// ELR, the
//   list of further replicas that can become primary. A replica that joins an in-sync set was a
//   learner before: a replica that is catching up.
// - A node never goes back to an older cluster map.
// - voter_invariants.h lists what must hold for voters, and replica_invariants.h what must hold for
//   the replicas of shards.
// - After all faults have ended, every shard answers calls and has all its replicas: see Healed().
//
// Threads: use Invariants only on the cluster's thread. Invariants only reads the state of nodes
// through accessors, so the checks do not change the run.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "troupe/sim/cluster.h"
#include "troupe/storm/ledger.h"
#include "troupe/storm/replica_invariants.h"
#include "troupe/storm/voter_invariants.h"

namespace troupe::sim {

class Invariants {
 public:
  // `ledgers` are test actors (ledger.h). The checks compare their replicas with the answers that
  // clients got. If `ledgers` is null, there is no such comparison. `cluster` and `ledgers` must
  // outlive this object.
  Invariants(Cluster& cluster, Ledgers* ledgers, Problem problem)
      : cluster_(cluster),
        problem_(std::move(problem)),
        voters_(cluster, problem_),
        replicas_(cluster, ledgers, problem_) {}

  void Step();
  // Compares all replicas with the answers that clients got, even if nothing has changed.
  void CheckCopies() {
    if (!maps_.empty()) replicas_.CompareAll(*maps_.rbegin()->second);
  }
  // Returns true if any shard has lost its last replicas. Then changes are lost for which clients
  // got answers, and the cluster map shows the shard as LOST.
  bool lost() const { return lost_; }
  // Waits until all nodes are ready and every shard has all its replicas. If that takes longer than
  // `limit`, reports a problem and returns false. Calls `meanwhile` between the events.
  bool Healed(absl::Duration limit, const std::function<void()>& meanwhile);

 private:
  bool TakeMap(const std::string& node, const SharedMap& map);
  void CompareMaps(const ClusterState& older, const ClusterState& newer);
  void CompareShards(ShardId id, const ClusterState& older, const ClusterState& newer);
  void CompareSets(ShardId id, const ClusterState& older, const ClusterState& newer);
  void CheckLoss(ShardId id, const ClusterState& older, const ClusterState& newer);

  Cluster& cluster_;
  Problem problem_;
  bool lost_ = false;
  // All cluster maps that were seen, by version.
  std::map<uint64_t, SharedMap> maps_;
  std::map<std::pair<std::string, Boot>, SharedMap> seen_;  // The newest map of each node process.
  VoterInvariants voters_;
  ReplicaInvariants replicas_;
};

}  // namespace troupe::sim
