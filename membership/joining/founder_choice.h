// FounderChoice: decides which nodes may create a cluster together (docs/protocol.md P2.11).
//
// All nodes in --join have to take part, because a node that does not answer may be in a cluster
// already. With --expect N, it is enough if N of these nodes are there, counting this one. If fewer
// nodes were enough, a node that has lost its data could create a second cluster with new nodes
// while it is cut off from the first one.
//
// Threads: any. An object describes one moment, so create a new one for each decision.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "troupe/membership/gossip/member.h"

namespace troupe {

// The address of another node, given in --join.
struct SeedPlace {
  std::string address;  // The address, or the name in --join if that name has no address now.
  std::string node;     // The node that answered at this address. Empty if none has.
  // True if the host name in --join resolves to several addresses. Such a name may later resolve to
  // other nodes.
  bool shared = false;
};

class FounderChoice {
 public:
  // `expect` is how many nodes must create the cluster together. If it is 1, this node and all
  // nodes in --join must do so. `candidates` are the nodes that are alive, are in no cluster and
  // have the same `expect`, sorted by name.
  FounderChoice(const std::string& self, uint32_t expect, const std::vector<SeedPlace>& seeds,
                std::vector<Member> candidates);

  // Returns the nodes that should now create the cluster together, sorted by name. Empty if some of
  // the needed nodes are missing.
  const std::vector<Member>& founders() const { return founders_; }
  // Returns the addresses in --join at which no node is ready to create a cluster. Even if there is
  // no such address, there may be too few nodes to create a cluster.
  const std::vector<std::string>& silent() const { return silent_; }
  // Returns false if the host names in --join may later resolve to other nodes than they do now.
  bool IsCertain() const { return certain_; }
  // Returns true if this node may create a cluster together with `founders`.
  bool Allows(const std::vector<std::string>& founders) const;

 private:
  // Returns true if enough of the nodes in --join are ready to create a cluster.
  bool SeedsSuffice() const;

  size_t wanted_;                    // How many nodes create the cluster.
  std::set<std::string> named_;      // The candidates in --join, and this node.
  std::vector<std::string> silent_;  // The result of silent(), sorted.
  bool certain_ = true;
  bool may_miss_ = true;  // False if every address in --join has to answer.
  std::vector<Member> founders_;
};

}  // namespace troupe
