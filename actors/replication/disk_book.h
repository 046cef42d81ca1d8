// DiskBook: knows which actors of a durable replica have changed since its last checkpoint, and
// makes the next checkpoint from them (disk_write.h).
//
// Does no I/O and reads no clock.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

class DiskBook {
 public:
  // Notes that the log has an entry with these updates. `store` has just applied them.
  void OnEntry(const Updates& updates, const ActorStore& store);
  // Notes that the disk has a new checkpoint, which carries these unacknowledged actors.
  void OnCheckpoint(const Updates& carried);
  // Fills `write` with the contents of the next checkpoint, and calls OnCheckpoint().
  void PlanCheckpoint(absl::Time now, const ActorStore& store, DiskWrite& write);

  // Returns true if the actor has changed in the log or is carried, so that its image on disk, or
  // the lack of one, is outdated.
  bool IsInLog(ActorView actor) const { return changed_.contains(actor); }
  void ForEachInLog(absl::FunctionRef<void(const ActorId&)> visit) const {  // In no certain order.
    for (const auto& [actor, bytes] : changed_) visit(actor);
  }
  bool has_changes() const { return !changed_.empty(); }
  bool has_erasures() const { return has_erasures_; }
  // The approximate size of the next checkpoint, and the part of it that is due to log entries.
  size_t image_bytes() const { return carried_bytes_ + changed_bytes_; }
  size_t changed_bytes() const { return changed_bytes_; }
  // The cost of replaying the log entries at a start, in bytes.
  size_t replay_bytes() const { return replay_bytes_; }

 private:
  // The sizes of the new images. 0 for the actors that were only carried.
  absl::flat_hash_map<ActorId, size_t, ActorView::Hash, ActorView::Equal> changed_;
  size_t changed_bytes_ = 0;
  size_t carried_bytes_ = 0;
  size_t replay_bytes_ = 0;
  bool has_erasures_ = false;
};

}  // namespace troupe
