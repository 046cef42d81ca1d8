// PrimaryMover: asks PlanMoves() at the right times which primaries should move to other nodes,
// and tells the workers to move them (docs/protocol.md P3.20). Calls to a shard wait while it
// moves, so only a few move at a time.
//
// Used on the control loop only.
#pragma once

#include <map>

#include "kj/function.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/runtime/host.h"

namespace troupe {

class PrimaryMover {
 public:
  struct NodeNow {
    SharedMap map;  // Null if the node has no cluster map.
    Boot boot = 0;
    bool draining = false;
  };

  // `control` and `workers` outlive this object. `node` returns the present state of the node.
  PrimaryMover(Host& control, NodeWorkers& workers, kj::Function<NodeNow()> node);
  KJ_DISALLOW_COPY(PrimaryMover);

  // Calls MoveNow() after a short delay.
  void OnNewMap();
  // Plans moves and begins them. If more moves may follow, plans again a little later.
  void MoveNow();

 private:
  Host& control_;
  NodeWorkers& workers_;
  kj::Function<NodeNow()> node_;
  Alarm alarm_;
  std::map<ShardId, absl::Time> planned_;  // When each move of the last plan was first planned.
};

}  // namespace troupe
