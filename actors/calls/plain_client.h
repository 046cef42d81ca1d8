// Marks the calls of a *plain client*, which is a Cap'n Proto library that has compiled the schema
// without troupe's generator. It does not say which of its calls are reads, and knows nothing that
// the generator adds to a schema.
//
// Pure. The gateway adds the entry to the metadata of each call.
#pragma once

#include "troupe/actors/calls/call.h"

namespace troupe {

inline constexpr char kPlainClient[] = "troupe-plain";

// Returns false for the calls of actors, which inherit the entry from the call that they serve.
inline bool IsFromPlainClient(const CallHeader& call) {
  return !call.by_actor && !std::holds_alternative<ActorCall>(call.id) &&
         !call.metadata.Find(kPlainClient).empty();
}

}  // namespace troupe
