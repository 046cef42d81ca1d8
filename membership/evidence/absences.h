// Absences: knows for how long each down node has been away. Plans to give up the places of its
// replicas, and to forget it once the cluster no longer needs it (docs/protocol.md P2.14, P2.15).
//
// Every node measures these times, so that they do not start again with a new coordinator. No I/O.
// Threads: use it only on the control loop.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Absences {
 public:
  Absences(const Self& self, GossipShell& gossip) : self_(self), gossip_(gossip) {}

  // Notes which down nodes gossip takes for dead. Call this at least once a second.
  void Look(const ClusterState& map);
  // Appends the commands that give up reserved places, if any are due.
  void EndGraces(const ClusterState& map, std::vector<Command>& plan) const;
  // Returns the next command that helps to forget a node, if one is due.
  std::optional<Command> Plan(const ClusterState& map) const;

 private:
  void LookAtPlaces(const ClusterState& map);

  using Absence = std::pair<Boot, uint64_t>;  // The boot and readmission count of a down node.

  const Self& self_;
  GossipShell& gossip_;
  std::map<Absence, absl::Time> silent_since_;  // Since when gossip has taken each for dead.
  // Since when shards have reserved places for each node. An entry stays until the node has caught
  // up, even across its restarts. So a node that keeps crashing gets only one grace.
  std::map<std::string, absl::Time> awaited_since_;
};

}  // namespace troupe
