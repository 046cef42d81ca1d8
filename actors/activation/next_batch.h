// NextBatch: the actors of a shard that have changed since its last batch.
//
// Used on one event loop only. A batch has what all turns have saved until it is made, so no
// replica gets an effect without its cause (docs/protocol.md P6.24).
#pragma once

#include <map>

#include "absl/container/inlined_vector.h"
#include "troupe/actors/replication/actor_source.h"

namespace troupe {

class KeptState;

struct NextBatch {
  // Adds a change that no activation keeps until the batch is made.
  void Stage(const ActorId& actor, ActorChange change);
  // Hands all changes to `take`, and begins an empty batch.
  void Take(ActorSource::Take take);

  absl::InlinedVector<KeptState*, 2> active;  // Null for those that have staged their changes.
  std::map<ActorId, ActorChange> staged;
  size_t bytes = 0;     // An estimate.
  uint64_t number = 1;  // Of this batch if it has an actor, or else of the last that had one.
};

}  // namespace troupe
