// Roster: what `troupe run` knows about its nodes. Decides when a dead node starts again, and
// whether the cluster is lost.
//
// Pure; not thread-safe. The index of a node is its position in the constructor's list.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Roster {
 public:
  // The map may be out of date, and a node that is marked down may come back by itself. So the
  // launcher acts only on what the map has shown for this long.
  static constexpr absl::Duration kDoubtTime = absl::Seconds(2);

  explicit Roster(const std::vector<std::string>& names);

  void OnMap(SharedMap map);
  void OnStarted(size_t node);  // Call this before the process can join.
  // Call this when the node's process has ended or could not be started. Returns the pause after
  // which the node starts again. It never gives up, since a machine may return after days.
  absl::Duration OnDeath(size_t node);
  // Nobody waits for a node that is away. That lasts until it is a member again. A node is also
  // away once it has often failed to start.
  void SetAway(size_t node) { nodes_[node].away = true; }
  bool IsAway(size_t node) const { return nodes_[node].away; }

  // Returns true if the node's present process is a member of the cluster.
  bool IsMember(size_t node) const;
  // Returns true if all nodes that are not away are members, and if the cluster has all its
  // voters and replicas.
  bool IsWhole() const;

  // Call the next two functions often, once the cluster has been whole.
  // Returns why the cluster cannot go on, or nothing if it may.
  std::optional<std::string> WhyLost(absl::Time now);
  // Returns true if the node's process exists, but the cluster has gone on without it.
  bool StandsStill(absl::Time now, size_t node);

 private:
  struct Node {
    std::string name;
    bool runs = false;
    bool away = false;
    Boot dead_boot = 0;       // The boot number of the newest process that is known to be dead.
    int failed_starts = 0;    // Deaths since the node was last a member.
    bool was_member = false;  // Of the present process.
    absl::Time down_since = absl::InfiniteFuture();
  };
  bool Lives(const VoterId& voter) const;

  std::vector<Node> nodes_;
  absl::Time outvoted_since_ = absl::InfiniteFuture();
  SharedMap map_ = std::make_shared<const ClusterState>();
};

}  // namespace troupe
