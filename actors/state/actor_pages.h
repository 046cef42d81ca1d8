// ActorPages: the pages of an actor's StateMaps, as the actor's running turn sees them
// (docs/protocol.md P6.26).
//
// Does no I/O. Not thread-safe. A page that a turn writes passes through these steps:
//   Write()        The running turn sees the page. Undo() takes the change back.
//   Save()         The turn has succeeded, or has called Persisted(). The change stays.
//   TakeChanges()  The page waits for the next batch, as a part of the actor's change.
// The shard's store has the page only once this batch is made. So ActorPages remembers the pages
// that it has saved, and asks the store only for pages that it does not know yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/state/page_changes.h"

namespace troupe {

// Limit for the pages that one turn writes without saving them. All these pages go into one batch,
// and the other actors of the shard wait until the copies have this batch.
inline constexpr size_t kTurnPagesBytesMax = 16 << 20;
// Limit for the saved pages of one actor that wait for a batch. An actor may run many turns while
// its shard waits for a slow copy, and the pages of all these turns go into one batch.
inline constexpr size_t kWaitingPagesBytesMax = 64 << 20;

class ActorPages {
 public:
  // Returns a page from the shard's store, or null if the store does not have the page.
  using Stored = std::function<SharedPage(uint64_t number)>;
  // Returns the size of the pages that TakeChanges() has returned, and that are in no batch yet.
  using StagedBytes = std::function<size_t()>;

  // `owner` is the name of the actor, for error messages.
  ActorPages(std::string owner, Stored stored, StagedBytes staged_bytes)
      : owner_(std::move(owner)),
        stored_(std::move(stored)),
        staged_bytes_(std::move(staged_bytes)) {}

  // Returns null if the page is missing or damaged. A deleted page must not be read, except for the
  // head page (kHeadPage).
  SharedPage Read(uint64_t number);
  // Returns true if the page exists, but is not well-formed.
  bool IsDamaged(uint64_t number) const;
  void Write(uint64_t number, std::string bytes);
  void Delete(uint64_t number);

  // Says whether the running turn may write more pages, or which limit it has reached.
  enum class Room : uint8_t { kEnough, kTurnIsFull, kTooManyWait };
  Room CheckRoom() const;

  void Save();
  void Undo();
  PageChanges TakeChanges() { return std::exchange(saved_, {}); }

  bool has_unsaved() const { return !unsaved_.empty(); }
  size_t unsaved_bytes() const { return unsaved_.bytes(); }
  int64_t UnsavedGrowth() const;  // By how many bytes Save() would make all pages larger.
  bool has_changes() const { return !saved_.empty(); }     // TakeChanges() would return pages.
  size_t changed_bytes() const { return saved_.bytes(); }  // The size of those pages.
  // A change counter. Rises whenever a page is written or deleted, or such changes are undone.
  uint64_t writes() const { return writes_; }
  const std::string& owner() const { return owner_; }

 private:
  const SharedPage* Find(uint64_t number) const;

  const std::string owner_;
  const Stored stored_;
  const StagedBytes staged_bytes_;
  PageChanges unsaved_;
  PageChanges saved_;
  // A cache of the pages that were read or saved. The bytes are shared with the shard's store,
  // unless the store has since converted the page to its compact form. Only the entry of the head
  // page, which lists the actor's maps, can be null.
  absl::flat_hash_map<uint64_t, SharedPage> known_;
  uint64_t writes_ = 0;
};

}  // namespace troupe
