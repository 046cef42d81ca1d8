// BegunTurn: says which run an actor is executing. The replicas get it together with the run's
// journal, before its first effect leaves.
//
// Plain value. After a failover, the next primary replays this run before any other turn. So the
// run starts from the same state as the first time (docs/protocol.md P6.21).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/rpc/payload.h"

namespace troupe {

struct BegunTurn {
  enum class Kind : uint8_t {
    kCall,    // Runs a client's call, whose parameters are in the journal.
    kPart,    // Was started by a part of the actor (actor_part.h).
    kLetter,  // Runs a letter, whose parameters the shard has.
  };
  Kind kind = Kind::kCall;
  CallHeader header = {};  // This and the deadline are for kCall and kLetter.
  absl::Time deadline = absl::InfinitePast();
  uint8_t table = 0;      // For kPart: the table of the part's module.
  std::string note = {};  // For kPart: see PartTurn.
};
using SharedBegun = std::shared_ptr<const BegunTurn>;

Payload EncodeBegun(const BegunTurn& from, absl::Time now);
// Throws kj::Exception if `bytes` are malformed.
SharedBegun DecodeBegun(std::string_view bytes, absl::Time now);

}  // namespace troupe
