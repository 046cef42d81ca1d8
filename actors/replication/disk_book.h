// DiskBook: decides when new images of the changed actors replace the log on a shard's disk
// (disk_write.h).
//
// Does no I/O and reads no clock. They do when they are no larger than what they make needless. So
// the disk writes about twice the size of the changes (more for tiny patches), and the log stays
// about as small as the actors that it has changed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

// Images of this size are written at once, because more would block the event loop for too long. A
// single actor, which may change little with each call, never reaches it.
inline constexpr size_t kUnwrittenImageBytesMax = 16 << 20;

class DiskBook {
 public:
  // Notes that the log has this record. `store` has just applied it.
  void Know(uint32_t index, const Updates& updates, const ActorStore& store);
  // Sets the index and the contents of the write for `updates`, which `store` has just applied. A
  // log below `log_bytes_min` stays, so that an actor that changes often seldom gets an image.
  void Plan(absl::Time now, const Updates& updates, const ActorStore& store, size_t log_bytes_min,
            DiskWrite& write);
  void PlanImages(absl::Time now, const ActorStore& store, DiskWrite& write);

  uint32_t next_index() const { return next_index_; }
  // Returns true if the actor's image on disk, or the lack of one, is outdated.
  bool IsInLog(ActorView actor) const { return changed_.contains(actor); }
  void ForEachInLog(absl::FunctionRef<void(const ActorId&)> visit) const {  // In no certain order.
    for (const auto& [actor, bytes] : changed_) visit(actor);
  }
  bool has_changes() const { return !changed_.empty(); }
  bool has_erasures() const { return has_erasures_; }
  size_t image_bytes() const { return carried_bytes_ + changed_bytes_; }  // Of these, about.

 private:
  // The actors in the log, with the sizes of new images. 0 for those that only record 0 has.
  absl::flat_hash_map<ActorId, size_t, ActorView::Hash, ActorView::Equal> changed_;
  size_t changed_bytes_ = 0;
  size_t carried_bytes_ = 0;   // Of record 0.
  size_t needless_bytes_ = 0;  // Of the other records.
  bool has_erasures_ = false;
  uint32_t next_index_ = 0;
};

}  // namespace troupe
