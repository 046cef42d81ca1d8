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
  // Returns an id that no other scope has. A replay of the method gets the same id.
  virtual Id128 id() const = 0;
  // Returns the actor that began the scope. If a client began it, the type is 0.
  virtual const ActorId& self() const = 0;
  // Use this for each wait. In an actor, a replay then gets its calls in the same order.
  virtual kj::Promise<void> Sleep(absl::Duration duration) = 0;

  // ---- For the scope of an actor. Its calls with a CallOptions::checksum are tentative, and keep
  // their deadlines. Any other call is an effect of the method (docs/channels.md).

  // Returns the deadline of the method's own call. Returns nothing if the method has had an effect,
  // so that the scope must go on until it succeeds.
  virtual std::optional<absl::Time> latest() const { return absl::InfiniteFuture(); }
  // Gives up because of load. Undoes the method, and refuses its call. Only while latest() is set.
  virtual void RefuseMethod(const kj::Exception& /*why*/) {}
  // Says that the answered call with this CallOptions::id has changed nothing.
  virtual void NoteNoEffect(const ActorId& /*callee*/, Id128 /*call*/) {}
  // Returns true if an operator lets recorded calls stand for those of a replay that differ.
  virtual bool AcceptsRecordedCalls() const { return false; }
  // For a choice that depends on the time, on chance or on the user's code. In a replay, returns
  // what the method has chosen under this `name` before. Otherwise records `choice`.
  virtual std::optional<uint64_t> RecallOrNote(Id128 /*name*/, uint64_t /*choice*/) {
    return std::nullopt;
  }
};

}  // namespace troupe
