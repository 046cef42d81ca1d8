// SeenVoters: finds out which voters seem to be alive, and whether these are a majority of the
// voters.
//
// No I/O. Threads: use it only on the control loop. Call the methods only when there is a cluster
// map, except for Look(), MissesMajority() and Trouble().
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/coordinator.h"
#include "troupe/membership/register/map_store.h"

namespace troupe {

class SeenVoters {
 public:
  SeenVoters(Self& self, GossipShell& gossip, MapStore& maps, EvidenceShell& evidence)
      : self_(self), gossip_(gossip), maps_(maps), evidence_(evidence) {}
  KJ_DISALLOW_COPY(SeenVoters);

  VoterView ViewOf(const VoterId& voter) const;
  std::vector<VoterView> Views() const;
  bool SeesAlive(const VoterId& voter) const;
  // Returns true if this node sees a majority of the voters alive. Suspected voters do not count.
  bool IsMajority() const;
  // Returns true if this node sees no majority now, and saw none at the last Look().
  bool MissesMajority() const;
  // Returns true if nodes of another cluster have lately answered at the addresses of this one.
  bool MeetsOtherCluster() const;
  std::string AdviseStart() const;  // Tells the operator which voters to start.

  void Look();  // Remembers since when no majority is seen. Call about once a second.
  // Returns a warning for the operator in two cases: this node has not seen a majority of the
  // voters alive for a long time, or most voters have lost their state. Otherwise returns an empty
  // text.
  std::string Trouble() const;

 private:
  // Returns true if no majority can form, because voters without data directories were restarted
  // and have lost their votes.
  bool VotesAreLost() const;

  Self& self_;
  GossipShell& gossip_;
  MapStore& maps_;
  EvidenceShell& evidence_;
  absl::Time no_majority_since_ = absl::InfiniteFuture();
};

}  // namespace troupe
