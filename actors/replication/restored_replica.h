// RestoredReplica: one replica of a shard, as it was read from the disk after a restart of the
// process.
#pragma once

#include <cstdint>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/change_list.h"
#include "troupe/actors/replication/disk_book.h"

namespace troupe {

struct RestoredReplica {
  uint64_t lineage = 0;  // Rises when the shard loses its state. 0 if there is no data on disk.
  Version position;
  ActorStore store;
  DiskBook book;
  ChangeList changes;
};

}  // namespace troupe
