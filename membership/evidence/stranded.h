// Stranded: makes sure that this node is marked down if it is alive but reaches no majority of the
// voters.
//
// Such a node may still reach some other nodes, so gossip takes it for alive. But its primaries can
// get stuck: when a follower stops answering, the primary cannot answer calls until the voters
// remove that follower from the in-sync set, and this node cannot ask them to. So the node says
// through gossip that it is stranded, and other nodes pass this on. The coordinator then treats the
// node like a dead one (docs/protocol.md P5).
//
// Threads: use it only on the control loop.
// Source: Alfatafta et al., "Toward a Generic Fault Tolerance Technique for Partial Network
// Partitioning", 2020.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Stranded final {
 public:
  Stranded(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
           RegisterShell& shell, EvidenceShell& evidence);
  KJ_DISALLOW_COPY(Stranded);

  void Start() { alarm_.Set(self_.Now()); }
  bool now() const { return said_; }  // True while no majority of the voters answers this node.

 private:
  void Tick();
  bool MayBeCutOff() const;
  void Say(bool stranded);
  void Ask();

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  EvidenceShell& evidence_;
  absl::Time ticked_ = absl::InfiniteFuture();
  std::optional<absl::Time> unanswered_since_;
  // How long this node has been waiting for an answer from a quorum of the voters. Time in which
  // the node's event loop was stalled does not count.
  absl::Duration unanswered_;
  bool said_ = false;  // True while this node says that it is stranded.
  int repeats_ = 0;    // How many more rumours will say that this node is no longer stranded.
  bool asking_ = false;
  Alarm alarm_;
  Tasks tasks_;
};

}  // namespace troupe
