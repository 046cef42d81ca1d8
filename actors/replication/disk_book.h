// DiskBook: notes which data the disk has of each actor of a shard, to decide what to write next.
//
// Does no I/O and reads no clock. The disk has a full image of each actor, and deltas with its
// later changes. When all deltas together would be larger than the image, a new image replaces
// them. So the disk writes at most about twice the size of the changes, and a restart reads at most
// about twice the size of the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

class DiskBook {
 public:
  // Returns how to write `update`, which `store` has just applied: either unchanged, or as a new
  // full image of the actor.
  DiskWrite::Put Add(const SharedUpdate& update, const ActorStore& store);
  // Notes that the disk has `update` as record number `index` of its actor. Number 0 is a full
  // image or a tombstone.
  void Know(const ActorUpdate& update, uint32_t index);
  // Returns the deleted actors whose records can now be erased from the disk. These are the actors
  // whose tombstones `store` has dropped, because all in-sync copies have applied the deletion.
  std::vector<DiskWrite::Erase> Forget(const ActorStore& store);

 private:
  struct Entry {
    Version version;
    size_t image_bytes = 0;
    size_t delta_bytes = 0;
    uint32_t deltas = 0;
  };
  absl::flat_hash_map<ActorId, Entry> entries_;
  std::multimap<Version, ActorId> tombstones_;
};

}  // namespace troupe
