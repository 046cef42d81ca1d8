// Leaving: ends this node's part in the cluster (docs/protocol.md P2.13). A node that leaves goes
// out of the voters first, then out of the cluster map, then out of gossip. A node that will be
// back has itself marked down instead, and its shards reserve the places of its replicas.
//
// Threads: use it only on the control loop. Leaving has no time limit: this class asks again and
// again until the voters agree. Only an operator can end the node earlier, with a second signal.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/evidence/coordination.h"
#include "troupe/membership/evidence/stranded.h"
#include "troupe/membership/joining/joiner.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Leaving {
 public:
  // `notice` is a text for the operator, which SayStays() sets.
  Leaving(Self& self, GossipShell& gossip, MapStore& maps, RegisterShell& shell, Stranded& stranded,
          Announcer& announcer, Joiner& joiner, Coordination& coordination, std::string& notice);
  KJ_DISALLOW_COPY(Leaving);

  // membership.h describes these functions.
  kj::Promise<void> Leave(absl::Duration patience);
  Task<void> Stop(absl::Duration limit);
  bool HasLastReplica(Kept kept) const;
  bool IsAlone() const;
  void SayStays(const std::string& why);

  void OnGossipLeft();  // Call when gossip has told the others that this node leaves.

 private:
  bool MayEnd() const;
  bool HandsOverVote() const;
  kj::Promise<void> LeaveRegister(absl::Time patience);
  kj::Promise<void> LeaveGossip(absl::Duration limit);

  Self& self_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Stranded& stranded_;
  Announcer& announcer_;
  Joiner& joiner_;
  Coordination& coordination_;
  std::string& notice_;
  kj::Own<kj::PromiseFulfiller<void>> gossip_left_;
  absl::Time say_stays_again_ = absl::InfinitePast();
};

}  // namespace troupe
