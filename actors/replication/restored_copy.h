// RestoredCopy: one copy of a shard, as it was read from the disk after a restart of the
// process.
#pragma once

#include <cstdint>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/change_list.h"
#include "troupe/actors/replication/disk_book.h"

namespace troupe {

struct RestoredCopy {
  uint64_t lineage = 0;  // Rises when the shard loses its state. 0 if there is no data on disk.
  Version position;
  ActorStore store;
  DiskBook book;  // Only of a durable copy, like all that follows.
  ChangeList changes;

  // Takes a record of the log. The store must have the images that it changes. Returns false if the
  // record does not follow what came before.
  bool Take(absl::Time now, uint32_t index, const Updates& updates) {
    if (index != book.next_index()) return false;
    for (const ActorUpdate& update : updates) {
      if (store.Apply(now, update) != ActorStore::Outcome::kApplied) return false;
    }
    book.Know(index, updates, store);
    return true;
  }
};

}  // namespace troupe
