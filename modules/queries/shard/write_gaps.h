// WriteGaps: knows when the shards of one worker could last not store that their actors were read,
// such as with full disks or too few replicas (README.md, P6.31). Any actor may have been in use
// until the end of such a gap.
//
// A shard notes in its log, now and then, that it can write. From the last such time, a new primary
// learns of a gap that has begun under an earlier one.
//
// For one actor type. Used on the worker's event loop.
#pragma once

#include <cstdint>
#include <map>

#include "absl/time/time.h"
#include "troupe/actors/worker/local_shards.h"

namespace troupe {

class WriteGaps {
 public:
  WriteGaps(uint64_t type, absl::Duration life) : type_(type), life_(life) {}

  // Shorter gaps are ignored, so that a failover does not put off the expiry of all actors.
  absl::Duration tolerated() const { return life_ / 32; }
  void Tick(absl::Time now, const ClusterState& map, const LocalShards& shards);
  // Returns the end of the last gap, by the wall clock. The shard must be able to write.
  absl::Time LastEnd(ServingShard& shard);

 private:
  struct Seen {
    Epoch epoch = 0;
    absl::Time writable;   // When the shard was last known to take writes.
    bool is_sure = false;  // It has not been seen to refuse them since then.
  };

  const uint64_t type_;
  const absl::Duration life_;
  std::map<ShardId, Seen> seen_;
  absl::Time next_look_ = absl::InfinitePast();
};

}  // namespace troupe
