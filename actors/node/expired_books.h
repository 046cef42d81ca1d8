// Finds what a primary can remove from the actors that are not active: old call records (P6.4), and
// erased actors that have none left (P6.10).
//
// Does no I/O and reads no clock.
#pragma once

#include <optional>
#include <set>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {

std::set<ActorId> ListPerhapsExpired(absl::Time now, const ActorStore& store);
// Returns nothing if the actor stays as it is.
std::optional<ActorChange> WithoutExpired(absl::Time now, const StoredActor& stored);

}  // namespace troupe
