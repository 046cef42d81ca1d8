// FinalState(): the state of a stored actor, without the changes that can still be undone.
//
// Does no I/O. An actor with a savepoint is always active, so the store has its rows.
#pragma once

#include <string_view>

#include "troupe/actors/worker/local_shards.h"

namespace troupe {

// Returns an empty text if the actor has no state.
inline std::string_view FinalState(const ActorStore& store, const ActorId& id,
                                   const StoredActor& stored) {
  const StoredActor* holder = stored.tombstone() ? nullptr : &stored;
  if (BooksSummary::Of(stored.books).agenda.has_savepoint())
    holder = store.Find(Savepoint::RowOfState(id));
  return holder == nullptr ? std::string_view() : *holder->state;
}

}  // namespace troupe
