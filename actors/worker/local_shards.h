// LocalShards: the replicas of shards on one worker, and their data on disk.
//
// Used on one event loop only. Creates a replica when the cluster map lists this node for the
// shard, and drops replicas that are not listed any more. A replica that the map no longer lists
// stays for a while, because leases that the replica has granted may still count, and messages to
// the replica may be under way. A durable replica also stays until the shard is whole without it
// (docs/protocol.md P3.15).
#pragma once

#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/replication/learner_slots.h"
#include "troupe/actors/replication/peer_health.h"
#include "troupe/actors/shard/local_shard.h"
#include "troupe/actors/worker/note_taking.h"
#include "troupe/actors/worker/worker_disk.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/runtime/task.h"

namespace troupe {

// A set of shards that keeps the order of insertion. Allocates only when it grows.
class ShardList {
 public:
  const std::vector<ShardId>& list() const { return list_; }
  void Insert(ShardId shard) {
    if (shard >= listed_.size()) listed_.resize(shard + 1);
    if (!std::exchange(listed_[shard], true)) list_.push_back(shard);
  }
  // Calls `goes` for each shard in order, and removes those for which it returns true.
  template <typename Goes>
  void EraseIf(Goes goes) {
    std::erase_if(list_, [&](ShardId shard) { return !(listed_[shard] = !goes(shard)); });
  }

 private:
  std::vector<ShardId> list_;
  std::vector<uint8_t> listed_;
};

class LocalShards {
 public:
  // The replicas use `owner` to send messages and to reach the rest of the node.
  LocalShards(WorkerSelf& self, ShardWorker& owner, WorkerDisk::OnFlushed flushed);
  KJ_DISALLOW_COPY(LocalShards);

  // Returns the replicas, indexed by shard. An entry is null if this worker has no replica of the
  // shard.
  const std::vector<std::unique_ptr<LocalShard>>& all() const { return shards_; }
  // Null if this worker has no replica.
  LocalShard* Find(ShardId shard) const {
    return shard < shards_.size() ? shards_[shard].get() : nullptr;
  }
  // Null unless this worker's replica serves. See LocalShard::serving().
  ServingShard* FindServing(ShardId shard) const {
    const LocalShard* const replica = Find(shard);
    return replica == nullptr ? nullptr : replica->serving();
  }

  void OnMap(const ClusterState* before);  // Null at the first map.
  // Ticks the replicas that have something to do. With kCheck, they also check the deadlines of
  // their calls.
  enum class Deadlines : uint8_t { kSkip, kCheck };
  void Tick(absl::Time now, Deadlines deadlines);
  absl::Time NextWork() const;  // The earliest time at which a replica needs a tick.
  void MarkDue(ShardId shard) { due_[shard] = absl::InfinitePast(); }
  void OnStalled();  // Called when WorkerSelf::stalled has grown.
  // Drops replicas that have not been needed for some time.
  void Look(absl::Time now);
  // Called when this worker's replica of the shard gets a message from a primary. Postpones
  // dropping the replica, because the message shows that the primary's cluster map still lists it.
  void HearFromPrimary(ShardId shard);
  void Clear() { shards_.clear(); }

  // See Worker::WriteCheckpoints(). Takes a few replicas at a time, so that calls go on meanwhile.
  Task<void> WriteCheckpoints();
  uint64_t SumOfImageBytes() const;  // Roughly the size of these checkpoints.

  // Asks a majority of the voters whether this replica of the shard is still the primary. Some
  // reads wait for the answer (P4.2). The requests of many shards are combined into one.
  void ConfirmRead(ShardId shard, uint64_t id);

  // Returns the other nodes that have replicas of the same shards as this worker.
  const std::set<ReplicaId>& partners() const { return partners_; }
  bool no_room() const { return no_room_; }  // Whether the disk was full at the last tick.
  WorkerDisk& disk() { return disk_; }
  PeerHealth& health() { return health_; }
  NoteTaking& note_taking() { return note_taking_; }

 private:
  void CountPrimaries();
  LocalShard& MakeReplica(ShardId shard);
  void TakeShard(ShardId shard, const ClusterState* before = nullptr);
  void TickSoon(ShardId shard);
  void LookAtDisk(absl::Time now);
  void Drop(ShardId shard);
  bool MayDrop(const ClusterState& map, ShardId shard) const;
  void BeginConfirmation();

  WorkerSelf& self_;
  ShardWorker& owner_;
  WorkerDisk disk_;
  PeerHealth health_;
  LearnerSlots learner_slots_;
  std::vector<std::unique_ptr<LocalShard>> shards_;  // Indexed by shard.
  NoteTaking note_taking_{shards_};
  // When each replica needs its next tick. Indexed by shard. The times are not stored in the
  // replicas, so that a tick does not read the memory of idle replicas.
  std::vector<absl::Time> due_;
  absl::Time all_due_ = absl::InfinitePast();  // When a tick next visits all replicas.
  bool no_room_ = false;
  MemoryLevel memory_level_ = MemoryLevel::kEnough;
  std::set<ReplicaId> partners_;
  HeartbeatPace pace_;
  bool said_many_ = false;  // The log has said that this worker has many primaries.

  // Replicas on this worker that the cluster map does not list. For each such replica: since when
  // the map has not listed it, or when a primary last sent something to it, if that was later.
  std::map<ShardId, absl::Time> unneeded_;
  bool dropping_ = false;  // The voters are being asked whether replicas can be dropped.

  // For each shard, the id of the newest request to confirm that this replica is still the primary.
  // The answer also counts for all earlier requests of the shard.
  std::map<ShardId, uint64_t> confirmations_;
  bool confirming_ = false;
  std::set<ShardId> dropped_while_confirming_;
};

}  // namespace troupe
