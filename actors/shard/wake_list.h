// WakeList: says which actors of a shard want to wake now (docs/protocol.md P6.13, P6.34).
//
// Used on one event loop only. All times are those of the wall clock. For a durable shard, it keeps
// only the times of the active actors and of those that are due soon, and reads the rest from the
// shard's index as they come near.
#pragma once

#include <optional>
#include <vector>

#include "troupe/actors/replication/cold_actors.h"
#include "troupe/actors/state/due_heap.h"

namespace troupe {

class WakeList {
 public:
  // `cold` is null unless the shard is durable. Both outlive this object.
  WakeList(const ActorStore& store, ColdActors* cold, kj::Function<void()> on_listed)
      : store_(store), cold_(cold), on_listed_(kj::mv(on_listed)) {}

  void List(absl::Time now);  // Replaces all times by those in the store.
  void Clear();
  // Reads one more page of the index if it is due, but only when all earlier actors have been
  // taken. So a million actors that are due at once need no more memory than a few.
  void ListMore(absl::Time now);

  void Set(const ActorId& actor, absl::Time due) { due_.Set(actor, due); }
  // Called when an actor is no longer active. Forgets its time if the index will supply it again.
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
  ActorId listed_;                               // The rows before this id have been read.
  absl::Time look_at_ = absl::InfiniteFuture();  // No row from `listed_` on is due before this.
  // If a clock was ahead when wake times were calculated, any row may be due, whatever its place in
  // the index. All rows are then checked once. This is the next row to check.
  std::optional<ActorId> unchecked_;
  uint64_t round_ = 0;  // Rises with each Clear(), so that reads from before it are ignored.
  bool reading_ = false;
};

}  // namespace troupe
