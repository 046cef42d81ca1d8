// BegunTurn: says which turn an actor is running, that of a call or of a part. The
// copies of the actor's shard get the BegunTurn before the turn makes its first call.
//
// Plain value. After a failover, the next primary runs this turn again before any other turn. So
// the turn starts from the same state as the first time, and repeats its calls with the same
// arguments (docs/protocol.md P6.21).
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
    kCall,    // Runs a call of another actor or a client.
    kPart,    // Was started by a part of the actor (actor_part.h).
    kLetter,  // Runs a letter, whose parameters the shard has.
  };
  Kind kind = Kind::kCall;
  CallHeader header = {};
  Payload params = {};
  absl::Time deadline = absl::InfinitePast();
  uint8_t table = 0;      // Of the part.
  std::string note = {};  // See PartTurn.

  size_t bytes() const;  // An estimate, never less than the encoded size.
};
using SharedBegun = std::shared_ptr<const BegunTurn>;

Payload EncodeBegun(const BegunTurn& from, absl::Time now);
// Throws kj::Exception if `bytes` are malformed, or have parameters that are too large.
SharedBegun DecodeBegun(std::string_view bytes, absl::Time now);

}  // namespace troupe
