// LoadTraffic: connects a worker's LoadMeter and LoadBalance with its links and its copies of
// shards. Sends the messages of actors/load.capnp, begins the moves of primaries, and logs why a
// busy shard moves.
//
// Used on one event loop only.
#pragma once

#include <vector>

#include "troupe/actors/load/load_balance.h"
#include "troupe/actors/load/load_meter.h"
#include "troupe/actors/node/shard_copies.h"
#include "troupe/actors/node/worker_self.h"
#include "troupe/rpc/link_pool.h"

namespace troupe {

class LoadTraffic {
 public:
  // All arguments outlive this object.
  LoadTraffic(WorkerSelf& self, LinkPool& links, ShardCopies& copies);
  KJ_DISALLOW_COPY(LoadTraffic);

  LoadMeter& meter() { return meter_; }
  // Takes a LoadFrame from the node with the boot number `from`.
  void OnFrame(CopyId from, Frame& frame);
  // Begins the moves that PlanMoves() has planned, or moves of less busy shards in their place.
  // Ignores moves of other workers' primaries.
  void MovePrimaries(const std::vector<WantedMove>& planned);

 private:
  void OnMeasured(absl::Time now, const LoadMeasurement& measured);
  void Perform(const LoadEffects& effects);
  void Send(CopyId to, const LoadMessage& message);
  bool BeginMove(ShardId shard, CopyId to);

  WorkerSelf& self_;
  LinkPool& links_;
  ShardCopies& copies_;
  LoadMeter meter_;
  LoadBalance balance_;
};

}  // namespace troupe
