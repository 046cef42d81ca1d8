// DiskWrite: one write to the disk of a copy of a durable shard. A DiskWrite is done as a whole or
// not at all.
//
// ShardReplica asks for the writes (shard_replica.h), and the owner of the disk performs them in
// order. If all writes of a copy are replayed from the beginning, the result is exactly the data
// that the copy has in memory.
#pragma once

#include <cstdint>
#include <vector>

#include "troupe/actors/replication/replica_message.h"

namespace troupe {

struct DiskWrite {
  uint64_t number = 0;  // Number of this write, counted from 1 in each process.
  bool anew = false;  // First delete the shard's old records on disk: the shard starts again empty.
  uint64_t lineage = 0;
  Version position;  // The last batch that the copy has after this write.
  Version mark;      // All in-sync copies have the batches up to this one.
  // The disk has an image of each actor, and a log of the updates since. A write with the index 0
  // empties the log: `updates` replace the images of their actors, and those of `erased` are
  // deleted. Any other write appends `updates` to the log, as the record with this index.
  uint32_t index = 0;
  Updates updates;  // May borrow from the message that has caused the write.
  std::vector<ActorId> erased;
};

}  // namespace troupe
