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
  // A node is given up when it has died this often within kDeathsWindow.
  static constexpr size_t kDeathsMax = 10;
  static constexpr absl::Duration kDeathsWindow = absl::Minutes(1);
  // How long the launcher waits for the team to answer once at least half of the voters have died.
  // The map may be out of date, so the deaths alone do not prove that the cluster is lost.
  static constexpr absl::Duration kSilenceAfterDeathsMax = absl::Seconds(3);
  // How long the launcher waits for the team to answer while most voters are alive. With the
  // slowest settings for failure detection, the cluster needs 35 s to notice a dead node.
  static constexpr absl::Duration kSilenceMax = absl::Seconds(60);

  explicit Roster(const std::vector<std::string>& names);

  void OnMap(SharedMap map);
  void OnStarted(size_t node);
  // Call this when the node's process has ended or could not be started. Returns the pause after
  // which the node starts again, or nothing if the node is given up.
  std::optional<absl::Duration> OnDeath(absl::Time now, size_t node);

  // Returns true if the node's present process is a member of the cluster.
  bool IsMember(size_t node) const;
  // Returns true if all nodes that are not given up are members, and if the cluster has all its
  // voters and copies.
  bool IsWhole() const;
  // Returns why the cluster cannot go on, or nothing if it may. `silence` is the time since the
  // team last answered. Call it only after the cluster has been whole.
  std::optional<std::string> WhyLost(absl::Duration silence) const;

 private:
  struct Node {
    std::string name;
    bool runs = false;
    bool given_up = false;
    Boot dead_boot = 0;     // The boot number of the newest process that is known to be dead.
    int failed_starts = 0;  // Deaths since the node was last a member.
    std::vector<absl::Time> deaths = {};
  };
  bool Lives(const VoterId& voter) const;

  std::vector<Node> nodes_;
  SharedMap map_ = std::make_shared<const ClusterState>();
};

}  // namespace troupe
