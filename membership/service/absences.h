// Absences: knows for how long each excluded node has been silent, and plans to forget those that
// the cluster no longer needs (docs/protocol.md P2.14).
//
// Every node counts, so that a new coordinator need not begin again. No I/O. Threads: use it only
// on the control loop.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/service/gossip_shell.h"
#include "troupe/membership/service/self.h"

namespace troupe {

class Absences {
 public:
  Absences(const Self& self, GossipShell& gossip) : self_(self), gossip_(gossip) {}

  // Notes which excluded nodes gossip takes for dead. Call this at least once a second.
  void Look(const ClusterState& map);
  // Returns the next command that helps to forget a node, if one is due.
  std::optional<Command> Plan(const ClusterState& map) const;

 private:
  using Exclusion = std::pair<Boot, uint64_t>;  // The boot and generation of an excluded node.

  const Self& self_;
  GossipShell& gossip_;
  std::map<Exclusion, absl::Time> silent_since_;
};

}  // namespace troupe
