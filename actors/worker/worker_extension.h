// WorkerExtension: what one of troupe's own modules adds to each worker (Module::StartWorker()).
//
// Made, used and destroyed on the worker's event loop.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/plan.h"
#include "troupe/rpc/status.h"

namespace troupe {

class Link;
class LinkPool;
class LocalShard;
class Router;
class LocalShards;
class TurnSlice;
struct WorkerSelf;
struct WorkerStatus;

// What an extension may use. All of these outlive it.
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

  // ---- What the core does not serve itself. An extension takes it by leaving the argument empty.

  virtual void OnPoolCall(kj::Own<InboundCall>&) {}  // This node hosts its type.
  // A call for a whole shard, which serves here and has admitted the call.
  virtual void OnShardCall(LocalShard&, kj::Own<InboundCall>&) {}
  // A frame of a kind unknown to the core, from another node. Either side has opened the link.
  virtual void OnFrame(Link&, kj::Own<Frame>&) {}
  virtual void OnPlannedMoves(std::vector<WantedMove>&) {}

  // ---- Looking on

  virtual void OnTurn(ShardId, const ActorId&, absl::Time /*now*/) {}  // A turn begins.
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

using WorkerExtensions = std::vector<std::shared_ptr<WorkerExtension>>;

// Returns the error for a call that no extension has taken.
inline kj::Exception LacksModule(const std::string& node, const char* purpose, const char* module) {
  return Failed(absl::StrCat("the program of node ", node, " lacks the module for ", purpose,
                             ": link troupe::all, or add With<", module, ">()"),
                ErrorCode::kNoSuchModule);
}

}  // namespace troupe
