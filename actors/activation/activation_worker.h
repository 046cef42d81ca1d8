// ActivationWorker: what an activation can ask of the worker that runs its actor.
//
// Used on one event loop only. Outlives the activation.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/activation/suspects.h"
#include "troupe/actors/activation/turn_slice.h"
#include "troupe/actors/activation/unknown_fields_cache.h"
#include "troupe/actors/activation/waiting_runs.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class Registry;
class Router;

class ActivationWorker {
 public:
  // What each turn needs.
  struct Parts {
    TurnSlice& slice;
    const Quarantine& quarantine;
    Suspects& suspects;
    WorkerMemory& memory;
    Congestion& congestion;
    const SharedMap& map;
  };
  explicit ActivationWorker(Parts parts) : parts_(parts) {}
  TurnSlice& slice() { return parts_.slice; }
  const Quarantine& quarantine() const { return parts_.quarantine; }
  Suspects& suspects() { return parts_.suspects; }
  WorkerMemory& memory() { return parts_.memory; }
  Congestion& congestion() { return parts_.congestion; }
  const ClusterState& map() const { return *parts_.map; }  // Only when there is a cluster map.

  WaitingRuns waiting_runs;
  UnknownFieldsCache unknown_fields;

  virtual const Registry& registry() const = 0;
  virtual Router& router() = 0;
  virtual void OnTurn(ShardId shard, const ActorId& actor) = 0;  // A turn begins.
  virtual LogThrottle& retry_warnings() = 0;      // For the warnings about retried one-way calls.
  virtual CallTimes& TimesOf(uint64_t type) = 0;  // `type` must be hosted by this node.
  // Returns the cluster's time (runtime/cluster_clock.h), which decides when actors wake.
  virtual absl::Time WallNow() const = 0;
  virtual std::string NameOf(const ActorId& actor) const = 0;  // For error messages.
  virtual const std::string& node() const = 0;                 // The name of this node, for errors.

 protected:
  ~ActivationWorker() = default;

 private:
  const Parts parts_;
};

}  // namespace troupe
