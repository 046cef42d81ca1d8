// ChangeNotes: which entries of a replica its recent batches have changed, so that an archiver need
// not read the others (modules/archive/README.md A1, A3). Part of ActorStore.
//
// Does no I/O and reads no clock. Not thread-safe. The notes are only in memory, and have one note
// for each entry, however often it changes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/actor_update.h"

namespace troupe {

enum class EntryChange : uint8_t { kAppended, kReplaced, kErased };  // kAppended: only the books.

class ChangeNotes {
 public:
  struct Note {
    ActorId entry;
    Version changed = {};   // The last batch that has changed the entry.
    Version replaced = {};  // The last one that has done more than append to its books.
    absl::Time at = {};     // Roughly when `changed` was applied.
    bool is_erased = false;
  };

  // The store is exactly as after the batch `position`. Only later batches may change it.
  explicit ChangeNotes(Version position) : since_(position), applied_{position} {}
  ChangeNotes(const ChangeNotes&) = delete;
  ChangeNotes& operator=(const ChangeNotes&) = delete;

  void Add(ActorView entry, Version batch, EntryChange change);
  void OnApplied(Version batch);  // Called after the changes of each batch.
  // Drops the notes that are older than `age`. It also tells the time, so call it regularly.
  void Trim(absl::Time now, absl::Duration age);

  // Returns true if this replica has itself applied `batch`, and has noted all changes since. A
  // lower number is not enough: it may belong to a history that this replica does not have (P3.27).
  bool Reaches(Version batch) const;
  // Calls visit(const Note&) for the entries that have changed after `batch`, the newest first,
  // until it returns false.
  template <typename Visit>
  void ForEachAfter(Version batch, Visit visit) const {
    for (auto at = notes_.rbegin(); at != notes_.rend() && at->changed > batch && visit(*at);) ++at;
  }
  size_t bytes() const;

 private:
  Version since_;
  std::vector<Version> applied_;  // The last batch of each epoch, from that of since_ on.
  std::list<Note> notes_;         // In the order of `changed`.
  // The keys borrow from notes_.
  absl::flat_hash_map<ActorView, std::list<Note>::iterator, ActorView::Hash, ActorView::Equal>
      by_id_;
  size_t key_bytes_ = 0;
  absl::Time now_ = absl::InfiniteFuture();  // Of the last Trim().
};

}  // namespace troupe
