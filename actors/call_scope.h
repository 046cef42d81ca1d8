// CallScope: sends calls that belong together, for a module. They are made by one turn of an actor,
// or by a client under an identity of their own, so that they wait behind none of its other calls.
//
// Used on the event loop of that actor or client.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/call_origin.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class Host;

class CallScope : public CallOrigin {
 public:
  virtual Host* host() = 0;  // Null once the client or actor has ended.
  // Returns an id that no other scope has. If the turn that began the scope runs
  // again, the id is the same, unless a further attempt makes its calls anew.
  virtual Id128 id() const = 0;
  // Returns the actor that began the scope. If a client began it, the type is 0.
  virtual const ActorId& self() const = 0;
  virtual absl::Time latest() const = 0;  // The time by which the scope must end.
  // Says that none of its calls has an effect any more, nor any of an earlier execution. To a
  // further attempt, they count as one call that has failed with `why` (docs/channels.md C13).
  virtual void NoteUndone(const kj::Exception& /*why*/) {}
  // For a choice that depends on the time, on chance or on the user's code. If the turn runs again,
  // returns what it has chosen under this `name` before. Otherwise notes `choice`. Likewise, calls
  // with a CallOptions::checksum end the same way in each attempt, even if they have failed.
  virtual std::optional<uint64_t> RecallOrNote(Id128 /*name*/, uint64_t /*choice*/) {
    return std::nullopt;
  }
};

}  // namespace troupe
