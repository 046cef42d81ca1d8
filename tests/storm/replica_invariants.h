// ReplicaInvariants: checks what must hold for the replicas of every shard at every moment
// (docs/protocol.md P3, P4, P6).
//
// - The epoch that a replica has promised (the replica refuses older epochs) never decreases. A
//   replica never goes back to an earlier batch. In each epoch of a shard, at most one replica is
//   the primary.
// - Every replica that could become primary (in the ISR or ELR of the newest map) has the changes
//   of all answered calls, and all changes that a primary counts as stored by all in-sync replicas.
// - An in-sync replica has the same versions, states and books as the primary, up to the last
//   batch that the replica has.
// - No replica may answer reads on its own while another replica is the primary of a later epoch.
// - No replica stores the changes of a method that is still running, and no replica has the same
//   change twice.
//
// The class Invariants runs these checks. They change nothing in the cluster.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/ledger.h"

namespace troupe::sim {

// Returns the replica's entries in `range`, also those that only its disk has. Returns nothing if
// that cannot be read.
std::optional<ActorStore> ReadWhole(Cluster& cluster, const std::string& node,
                                    const ShardReplica& replica, const IdRange& range);

class ReplicaInvariants {
 public:
  // `ledgers` are test actors (ledger.h). The checks compare their replicas with the answers that
  // clients got. If `ledgers` is null, there is no such comparison.
  ReplicaInvariants(Cluster& cluster, Ledgers* ledgers, Problem problem)
      : cluster_(cluster), ledgers_(ledgers), problem_(std::move(problem)) {}

  // `newest` is the newest cluster map of any node, or null. `news` is true if any node has got a
  // new map since the last call.
  void Step(const ClusterState* newest, bool news);
  // Compares all replicas with all answers that clients got, even if nothing has changed.
  void CompareAll(const ClusterState& newest);

 private:
  struct Progress {
    Epoch promised = 0;
    Version position;
  };
  // A replica of a shard, and the node that has it.
  struct Present {
    const std::string* node;
    const ShardReplica* replica;
  };
  struct Mark {
    uint64_t lineage = 0;
    Version complete;
  };

  void FindReplicas();
  bool MayBeSetBack(const std::string& node, const ShardReplica& replica);
  void LookAt(const std::string& node, const ShardReplica& replica);
  void NoteMark(const ShardReplica& replica);
  void CheckMarks(const ClusterState& newest);
  void CheckReaders();
  void CheckTwins();
  struct Twin {
    const ShardReplica& replica;
    const ActorStore& store;  // With all its entries.
  };
  void CompareTwins(Twin primary, Twin second, const std::string& node, Version compared);
  void Compare(const ClusterState& newest);
  void CheckAnswers(const std::string& key, const ClusterState& newest);

  Cluster& cluster_;
  Ledgers* ledgers_;
  Problem problem_;
  std::vector<Present> present_;
  std::map<std::pair<ShardId, Epoch>, ReplicaId> served_;
  std::map<std::pair<ShardId, ReplicaId>, Progress> progress_;
  // For each shard, the newest batch of changes that a primary has counted as stored by all in-sync
  // replicas. Answers to callers may depend on these changes.
  std::map<ShardId, Mark> marks_;
  // For each follower: how far its last comparison with the primary got. The pair has the
  // version of the primary and the version of the follower at that time.
  std::map<std::pair<ShardId, ReplicaId>, std::pair<Version, Version>> twins_;
  // The number of answered calls to ledgers (test actors, ledger.h) when replicas and answers were
  // last compared.
  uint64_t answered_ = 0;
  // For each ledger (a test actor with a list of entries): the longest list that clients had seen
  // when the ledger's replicas were last checked against the clients' answers.
  absl::flat_hash_map<std::string, uint64_t> compared_;
};

}  // namespace troupe::sim
