// ShardSpace: says whether the disks and the memory of a shard's in-sync replicas have room for its
// actors to grow (docs/protocol.md P3.26).
//
// Does no I/O and reads no clock. Used on one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ShardSpace {
 public:
  // The references outlive this object. `map` always has the worker's newest cluster map.
  ShardSpace(const ShardReplica& replica, const WorkerMemory& memory, const SharedMap& map)
      : replica_(replica), memory_(memory), map_(map) {}

  // Returns why the disks cannot take changes now. Empty if they can.
  std::string WhyNoRoom() const { return durable() ? replica_.WhyNoRoom() : std::string(); }
  // Returns a text that names an in-sync replica whose memory has reached `level`. Empty if none
  // has.
  std::string WhyNoMemory(MemoryLevel level) const;
  // Returns the smallest memory budget among the in-sync replicas of a durable shard. Returns 0 if
  // none has a budget, or if the shard is memory-only, and so never has to load an actor.
  uint64_t SmallestBudgetBytes() const;
  // Returns how many idle actors may keep their objects for their whole idle timeout.
  size_t IdleObjectsMax() const;

 private:
  bool durable() const { return replica_.state().options.durable; }
  std::string WhyDisksAreLow() const;

  const ShardReplica& replica_;
  const WorkerMemory& memory_;
  const SharedMap& map_;
};

}  // namespace troupe
