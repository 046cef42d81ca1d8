// DiskBook: decides when new images of the changed actors replace the log on a shard's disk
// (disk_write.h).
//
// Does no I/O and reads no clock. They do when they are no larger than what they make needless. So
// the disk writes about twice the size of the changes (more for tiny patches), and a restart reads
// about twice that of the state.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

// A shorter log stays, so that an actor that changes often seldom gets an image.
inline constexpr size_t kDiskLogBytesMin = 32 << 10;
// Images of this size are written at once, because more would block the event loop for too long. A
// single actor, which may change little with each call, never reaches it.
inline constexpr size_t kUnwrittenImageBytesMax = 16 << 20;

class DiskBook {
 public:
  // Sets the index and the contents of the write for `updates`, which `store` has just applied.
  void Plan(absl::Time now, const Updates& updates, const ActorStore& store, DiskWrite& write);
  // Notes that the disk has these images (with index 0), or this record of the log. `store` has
  // just applied them.
  void Know(uint32_t index, const Updates& updates, const ActorStore& store);
  uint32_t next_index() const { return next_index_; }

 private:
  // The actors whose images on disk are outdated or tombstones, with the sizes of new ones.
  absl::flat_hash_map<ActorId, size_t, ActorView::Hash, ActorView::Equal> changed_;
  size_t changed_bytes_ = 0;
  size_t log_bytes_ = 0;
  size_t imaged_bytes_ = 0;  // ActorStore::bytes() when the log was empty.
  uint32_t next_index_ = 0;
};

}  // namespace troupe
