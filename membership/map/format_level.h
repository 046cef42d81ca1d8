// The format level: one number in the cluster map that says which formats the nodes may write, to
// their disks, to each other's replicas and into the map itself (docs/protocol.md P10).
//
// A program reads and writes all levels from 1 to its newest. docs/formats.md lists the formats,
// and says how to add a level.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"

namespace troupe {

struct ClusterState;

uint32_t NewestFormatLevel();  // The highest level that this program knows.

// Returns Unimplemented if this program is too old for `level`. `what` has that level, such as "the
// cluster map", and begins the error's text.
absl::Status CheckKnowsLevel(std::string_view what, uint32_t level);

// Turns the error of CheckKnowsLevel() for a record of the data directory into the error of a
// start.
absl::Status DirectoryIsTooNew(const absl::Status& unknown_level);

// Returns the highest level that the program of any member knows.
uint32_t HighestLevelOfMembers(const ClusterState& map);

// Returns FailedPrecondition, with their names, if the programs of some members are too old for
// `level`. Members that are down count, too, because they may come back with that program.
absl::Status CheckMembersKnowLevel(const ClusterState& map, uint32_t level);

// Returns InvalidArgument if a node whose program knows the levels up to `known` cannot be a
// member.
absl::Status CheckMayJoinLevel(const ClusterState& map, std::string_view node, uint32_t known);

// For tests: while this object exists, NewestFormatLevel() returns `level` in the whole process.
class PretendedFormatLevel {
 public:
  explicit PretendedFormatLevel(uint32_t level);
  ~PretendedFormatLevel();
  PretendedFormatLevel(const PretendedFormatLevel&) = delete;

 private:
  const uint32_t before_;
};

}  // namespace troupe
