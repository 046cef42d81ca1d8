// ActorSource: the interface through which the primary of a shard gets the changes of its actors,
// each as an ActorChange.
#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/actor_update.h"
#include "troupe/actors/state/row_changes.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class SavedState;

// What has changed in an actor since its last ActorChange.
struct ActorChange {
  bool removed = false;  // The actor has no state and no books any more.
  Row state = nullptr;   // Null if unchanged.
  RecycledString books = {};
  std::string_view appended = {};  // If set, this is appended to the books, and `books` is ignored.
  RowChanges rows = {};
  // In place of `state`: a state with a patch. It must be read before the actor runs again.
  SavedState* patched = nullptr;
};

class ActorSource {
 public:
  virtual ~ActorSource() = default;
  using Take = absl::FunctionRef<void(const ActorId& actor, ActorChange&& change)>;
  // Gives `take` all that has changed since the last batch, each actor at most once. `batch` is the
  // number that the new batch gets. If nothing has changed, no batch is made.
  virtual void TakeChanges(uint64_t batch, Take take) = 0;
  virtual size_t ChangedBytes() const { return 0; }  // About the size of these changes.
  // Returns true if an actor of the shard runs a method or, unless the shard is closed for a move,
  // has a call in its queue. A move of the shard to another primary waits until this is false.
  virtual bool Busy() const = 0;
  // Returns true if an actor has been running the same method since before the given time.
  virtual bool HasTurnSince(absl::Time) const { return false; }
};

}  // namespace troupe
