// Recovery: computes the first value of the register's next generation, after a majority of its
// voters is lost for good (docs/protocol.md P2.12).
//
// Pure functions. The newest cluster map that the surviving nodes know becomes the first value of a
// register with one voter, the founder. In the new map, nodes that did not survive count as having
// left, and their replicas of shards are gone. But if the data directory of a node survived, the
// node is marked down until its new process joins, and keeps the replicas on its disk. Map versions
// and the epochs of shards on disks jump ahead. So nothing that an older generation still writes,
// or has on disk, can seem newer than the new generation.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/register/register_acceptor.h"

namespace troupe {

// What one surviving process knows, and what it has on disk. `node` and `nonce` name the process.
struct SurvivorState {
  std::string node;
  Id128 nonce;
  SharedMap map;  // The newest map that the process knows. Null if it knows none.
  // The process's state as a voter. The accepted value may have been chosen, even if no survivor
  // knows this.
  AcceptorState acceptor;
  Id128 storage;  // Id of the process's data directory. Zero if it has none.
  // If the data directory is a copy: the storage id of the original, and the nonces of the
  // processes that have used the directory.
  Id128 copy_of = {};
  std::vector<Id128> nonces = {};
};

// Returns true if the survivor has what `node` had on disk: the data directory itself, or a copy
// that was made after the node's last process had joined.
bool HasDiskOf(const SurvivorState& survivor, const NodeEntry& node);

// Returns the names of the members whose disks no survivor has. Leaves out members that have left,
// and members that never had a disk and are running again.
std::vector<std::string> WithoutDisk(const ClusterState& map,
                                     std::span<const SurvivorState> survivors);

// Returns the newest cluster map that was chosen or may have been chosen. Errors: NotFound if no
// survivor has a map, FailedPrecondition if the maps are of several clusters.
absl::StatusOr<ClusterState> NewestOf(std::span<const SurvivorState> survivors);

// Computes the first cluster map of `generation`. The process `founder` becomes the only voter, and
// a member if it is not one yet. No other process may ever create the same generation, because
// nodes could not tell the two registers apart.
absl::StatusOr<ClusterState> NextGeneration(const ClusterState& newest, uint64_t generation,
                                            const Founder& founder,
                                            std::span<const SurvivorState> survivors);

// Returns a ballot that is higher than all ballots that the surviving voters have promised.
Ballot BallotAbove(std::span<const SurvivorState> survivors, const Founder& founder);

}  // namespace troupe
