// LoneFounder: notices when this node has created a cluster alone, but belongs to another one.
//
// A node creates a cluster alone if it is started without seeds, or if its seeds named no other
// node yet. If a member of another cluster then dials this node, this node reads the cluster map of
// that cluster. The cluster with more nodes is the right one. If both have one node, the cluster
// with the lower id is the right one. A node in the wrong cluster should stop and join the other
// cluster (P2.11).
//
// Threads: use it only on the control loop.
#pragma once

#include "kj/async.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class LoneFounder {
 public:
  // Tells `announcer` if this node belongs to another cluster.
  LoneFounder(Self& self, MapStore& maps, Announcer& announcer);
  KJ_DISALLOW_COPY(LoneFounder);

  // Call this when a process has said hello to this node. Processes of this node's own cluster are
  // ignored.
  void OnHello(const Introduction& theirs);

 private:
  bool IsAlone() const;
  void OnTheirMap(const ClusterState& theirs);

  Self& self_;
  MapStore& maps_;
  Announcer& announcer_;
  bool asking_ = false;
  absl::Time not_before_ = absl::InfinitePast();
  Tasks tasks_;
};

}  // namespace troupe
