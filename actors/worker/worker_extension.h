// WorkerExtension: the object that one of troupe's own modules adds to each worker, in
// Module::StartWorker().
//
// Made, used and destroyed on the worker's event loop.
#pragma once

#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/calls/call.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/plan.h"

namespace troupe {

class BatchWatcher;
class Frame;
class Link;
class LinkPool;
class Router;
class LocalShards;
class ServingShard;
class TurnSlice;
struct WorkerSelf;
struct WorkerStatus;

// The parts of a worker that an extension may use. All of them outlive the extension.
struct WorkerParts {
  WorkerSelf& self;
  LinkPool& links;
  Router& router;
  TurnSlice& slice;
  LocalShards& local_shards;
  absl::flat_hash_map<uint64_t, CallTimes>& times;  // By type.
};

class WorkerExtension {
 public:
  virtual ~WorkerExtension() noexcept(false) = default;

  // ---- Work that the core leaves to modules. An extension takes it by emptying the argument.

  virtual void OnPoolCall(kj::Own<InboundCall>&) {}  // This node hosts the type of the pool.
  // Gets the calls of the methods below 256 that this module has entered (framework_methods.h).
  // The shard has checked the caller's right.
  virtual void OnShardCall(ServingShard&, kj::Own<InboundCall>&) {}
  // Gets a frame from another node whose kind the core does not know, on any link.
  virtual void OnFrame(Link&, Frame&) {}
  // May change the moves of primaries that the worker is about to begin.
  virtual void OnPlannedMoves(std::vector<WantedMove>&) {}

  // Asked once. At most one extension may return a watcher (shard/shard_worker.h).
  virtual BatchWatcher* batch_watcher() { return nullptr; }

  // ---- Observing calls

  // If watches_turns() returns true, OnTurn() is called whenever a turn begins.
  virtual bool watches_turns() const { return false; }
  virtual void OnTurn(ShardId, const ActorId&, absl::Time /*now*/) {}
  // Called only for WorkerSelf::tracer. If Traces() returns true, the actor's calls pass through
  // Trace(), which may wrap them.
  virtual bool Traces(const ActorId&) const { return false; }
  virtual void Trace(kj::Own<InboundCall>&) {}

  // ---- Time and status

  // Called every 30 ms while has_deadlines() is true, and otherwise every 100 ms.
  virtual void Tick(absl::Time) {}
  virtual bool has_deadlines() const { return false; }
  virtual void AddStatus(WorkerStatus&) const {}
};

}  // namespace troupe
