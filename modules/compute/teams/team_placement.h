// TeamPlacement: chooses the nodes of a team's ranks, as TeamOptions::slots describes it.
//
// Pure. A node is an index into the list of the nodes that are up.
#pragma once

#include <optional>
#include <vector>

#include "troupe/compute/teams/team_state.h"

namespace troupe {

class TeamPlacement {
 public:
  // `up` must not be empty. `wanted` has a node for each rank, or nothing if any node will do.
  TeamPlacement(const std::vector<TeamSlots>& slots, const std::vector<TeamNode>& up,
                const std::vector<std::optional<size_t>>& wanted);

  const std::vector<size_t>& node_of_rank() const { return node_of_rank_; }
  // Returns true if a rank of an overfull machine would have more room on another machine. That
  // is never so if no rank has wanted a node.
  bool CanRelieve() const;

 private:
  struct MachineSlots {
    double LoadWith(int more_ranks) const { return (ranks + more_ranks) / slots; }

    double slots;
    std::vector<size_t> nodes = {};
    int ranks = 0;
  };

  std::vector<MachineSlots> machines_;  // Those with a node that is up.
  size_t listed_ = 0;                   // So many of them, at the front, are in `slots`.
  std::vector<size_t> node_of_rank_;
};

}  // namespace troupe
