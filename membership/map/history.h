// MapHistory: tells whether two cluster maps stem from one another (docs/protocol.md P2.16).
//
// Pure functions. Voters whose disks were set back go on from an old map, and use its next versions
// again. They must restart for that, so the two histories differ in the processes that have joined.
#pragma once

#include <cstdint>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct MapHistory {
  uint64_t generation = 0;  // 0 if the history is not known.
  uint64_t version = 0;
  std::vector<JoinRecord> joins = {};
};

MapHistory HistoryOf(const ClusterState& map);

// Adds the process that `join` makes a member, under the number `boot`, to the map's `joins`.
void RecordJoin(ClusterState& map, const Join& join, Boot boot);

// Returns true if neither of two chosen maps has led to the other. Returns false if they are of
// different generations, or so far apart that their records of joins do not overlap.
bool AreForked(const MapHistory& a, const MapHistory& b);

// What two nodes tell each other to find out which of them must give up its map.
struct MapStanding {
  MapHistory history;
  bool has_majority = false;  // The node is a member, and a majority of the voters answers it.
};

// Returns true if the maps are forked, and the cluster goes on with that of `theirs`.
bool GivesWay(const MapStanding& ours, const MapStanding& theirs);

}  // namespace troupe
