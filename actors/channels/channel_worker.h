// ChannelWorker: what the channels of a shard can ask of the worker that runs the shard.
//
// Used on one event loop only. Outlives the shard.
#pragma once

#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/calls/turn_slice.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class AnswerQuotas;
class Floors;
class ParcelSink;
class Registry;
class Router;

class ChannelWorker {
 public:
  // Each turn needs these objects. They are held here so that it takes no virtual call.
  ChannelWorker(TurnSlice& slice, WorkerMemory& memory, Congestion& congestion,
                const SharedMap& map)
      : turn_slice_(slice), memory_(memory), congestion_(congestion), map_(map) {}
  TurnSlice& slice() { return turn_slice_; }
  WorkerMemory& memory() { return memory_; }
  Congestion& congestion() { return congestion_; }
  const ClusterState& map() const { return *map_; }  // There must be a cluster map.
  const SharedMap& shared_map() const { return map_; }

  virtual const Registry& registry() const = 0;
  virtual Router& router() = 0;
  virtual ParcelSink& parcels() = 0;
  virtual Floors& floors() = 0;
  virtual AnswerQuotas& quotas() = 0;

  // ---- Time

  // Returns the cluster's time (runtime/cluster_clock.h), which decides when actors wake.
  virtual absl::Time WallNow() const = 0;
  virtual void DeliverSoon(ShardId shard) = 0;  // Asks for a call of ShardChannels::Deliver().
  // Makes the worker's next tick visit the shard, because its next work may have become earlier.
  virtual void MarkDue(ShardId shard) = 0;
  virtual void Wake() = 0;  // Makes an idle worker tick at the full rate again.
  // For work that may be due before an idle worker would wake up by itself (Ticker::kRestMax).
  void OnEarlierWork(ShardId shard) {
    MarkDue(shard);
    Wake();
  }

  // ---- For errors, logs and `troupe status`

  virtual const std::string& node() const = 0;  // The name of this node.
  virtual std::string NameOf(const ActorId& actor) const = 0;
  // Returns a text such as "Counter.add on Counter/alice".
  virtual std::string NameOfCall(const ActorId& callee, uint64_t interface_id,
                                 uint16_t method_id) const = 0;
  virtual LogThrottle& retry_warnings() = 0;  // For the warnings about retried one-way calls.
  virtual void OnToldCallFailed() = 0;
  virtual void OnNewDeadLetter() = 0;

 protected:
  ~ChannelWorker() = default;

 private:
  TurnSlice& turn_slice_;
  WorkerMemory& memory_;
  Congestion& congestion_;
  const SharedMap& map_;
};

}  // namespace troupe
