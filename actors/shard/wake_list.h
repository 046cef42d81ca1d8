// WakeList: says which actors of a shard want to wake now (docs/protocol.md P6.13, P6.34).
//
// Used on one event loop only. All times are those of the wall clock. For a durable shard, it keeps
// only the times of the active actors and of those that are due soon, and reads the rest from the
// shard's index as they come near.
#pragma once

#include <optional>
#include <vector>

#include "troupe/actors/shard/cold_actors.h"
#include "troupe/actors/state/due_heap.h"

namespace troupe {

class WakeList {
 public:
  // `cold` is null unless the shard is durable. Both outlive this object.
  WakeList(const ActorStore& store, ColdActors* cold, kj::Function<void()> on_listed)
      : store_(store), cold_(cold), on_listed_(kj::mv(on_listed)) {}

  void List(absl::Time now);  // Forgets all, and takes the times from the store.
  void Clear();
  // Reads one more page of the index, if that is due and no earlier actor waits. So a million
  // actors that are due at once need no more memory than a few.
  void ListMore(absl::Time now);

  void Set(const ActorId& actor, absl::Time due) { due_.Set(actor, due); }
  void OnRetired(absl::Time now, const ActorId& actor, const WakeTime& wake);
  // When ListMore() or TakeDue() next has work.
  absl::Time next() const { return std::min(due_.next(), NextListing()); }
  std::vector<ActorId> TakeDue(absl::Time now, size_t most) { return due_.TakeDue(now, most); }

 private:
  absl::Time NextListing() const;
  void Take(absl::Time now, const ActorId& row, const StoredActor& stored);
  void TakeRows(absl::Time now, const ActorId& end);
  void CheckRows(absl::Time now, const ActorId& end);

  const ActorStore& store_;
  ColdActors* const cold_;
  kj::Function<void()> on_listed_;
  DueHeap due_;
  ActorId listed_;                               // The rows before this one have been in due_.
  absl::Time look_at_ = absl::InfiniteFuture();  // No later row is due earlier.
  // After a clock was ahead, any row may be due. So all are looked at once, from this one on.
  std::optional<ActorId> unchecked_;
  uint64_t round_ = 0;  // Rises with each Clear().
  bool reading_ = false;
};

}  // namespace troupe
