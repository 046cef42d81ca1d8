// VoterInvariants: checks what must hold at every moment for the voters, the nodes that decide on
// new versions of the cluster map (docs/protocol.md P2).
//
// - While a voter's process lives, the ballot that the voter has promised never decreases. The
//   ballot of the value that the voter has accepted never decreases either.
// - Two voters never accept different values (versions of the cluster map) under the same ballot.
// - When a node knows that a version of the map is chosen, a majority of the voters in this map
//   stores this version or a newer one. If the map also lists pending voters, the same is true for
//   them. Voters with a disk must have the version on disk, because a crash erases the memory.
//   A voter whose votes were lost by a fault counts as storing the version. The faults are limited
//   so that a majority of the voters always keeps its votes.
//
// The class Invariants runs these checks. They change nothing in the cluster.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "troupe/membership/register/register_acceptor.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/testbed.h"

namespace troupe::sim {

class VoterInvariants {
 public:
  VoterInvariants(Cluster& cluster, Problem problem)
      : cluster_(cluster), problem_(std::move(problem)) {}

  // Checks the voters on all running nodes.
  void Step();
  // `chosen` is the newest cluster map that any node knows to be agreed. Checks that a majority of
  // the voters stores this map or a newer one.
  void CheckHeld(const ClusterState& chosen);

 private:
  struct Seen {
    Id128 nonce;  // Identifies the node's process.
    uint64_t generation = 0;
    Ballot promised, accepted;
  };
  enum class Holds : uint8_t { kYes, kNo, kGone };

  void LookAt(const std::string& name);
  Holds Look(const VoterId& voter, const ClusterState& chosen);

  Cluster& cluster_;
  Problem problem_;
  std::map<std::string, Seen> seen_;    // The votes of each node at the last step.
  std::map<Ballot, ValuePtr> ballots_;  // The value accepted at each of the newest ballots.
};

}  // namespace troupe::sim
