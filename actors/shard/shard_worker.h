// ShardWorker: what a replica, and the ServingShard in it, can ask of their worker.
//
// Used on one event loop only. Outlives the replica.
#pragma once

#include <cstdint>

#include "troupe/actors/activation/activation_worker.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/replication/replica_effects.h"

namespace troupe {

class Module;
class OpenWakes;
class ServingShard;
class ShardDisk;

// Sees each change of a stored actor or row, whatever has caused it, as the primary makes a batch.
class BatchWatcher {
 public:
  // The shard's store still has the entry as it was after the last batch.
  virtual void BeforeChange(ServingShard& shard, const ActorId& entry) = 0;
  // The store has all changes now. The one-way calls that are posted here join the same batch.
  virtual void AfterChanges(ServingShard& shard) = 0;

 protected:
  ~BatchWatcher() = default;
};

class ShardWorker : public ActivationWorker {
 public:
  using ActivationWorker::ActivationWorker;

  BatchWatcher* batch_watcher = nullptr;

  virtual void Send(const ReplicaEffects::Outgoing& outgoing) = 0;
  // Sends a command that changes the cluster map to the coordinator. The ShardReplica retries the
  // command until the cluster map shows the result.
  virtual void Propose(Command command) = 0;
  // Checks that this replica is still the primary, by having a majority of the voters confirm the
  // newest cluster map (P4.2). The worker reports the result by calling LocalShard::OnConfirmed()
  // with `id` and the confirmed map.
  virtual void ConfirmRead(ShardId shard, uint64_t id) = 0;
  // Makes the worker call LocalShard::EndLoopTurn() at the end of this turn of the event loop.
  virtual void Touch(ShardId shard) = 0;
  virtual ShardDisk& disk() = 0;
  virtual const OpenWakes& open_wakes() const = 0;  // Of all shards of the worker.

  // Counts the call, and measures the time until its answer, for `troupe status`.
  virtual void Measure(InboundCall& call, absl::Time now) = 0;
  virtual void Trace(kj::Own<InboundCall>& call) = 0;  // Wraps the call if Traces() its actor.
  // Offers the call to what `module` has added to the worker. Sets `call` to null if it is taken.
  virtual void OnShardCall(const Module& module, ServingShard& shard,
                           kj::Own<InboundCall>& call) = 0;

 protected:
  ~ShardWorker() = default;
};

}  // namespace troupe
