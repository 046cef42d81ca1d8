// CallScope: sends a module's calls that belong together, such as those of one transaction. In an
// actor, they belong to one turn. In a client, they have an identity of their own, so that they
// wait behind none of the client's other calls.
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
  // Use this instead of a timer for each pause. An actor records the pause in its journal, so that
  // a replay makes its calls in the same order.
  virtual kj::Promise<void> Sleep(absl::Duration duration) = 0;

  // ---- For the scope of an actor. Calls with a SendOptions::checksum are tentative, and keep
  // their deadlines. A replay may make them again although they have run, so the module must see to
  // it that they do no harm then. Any other call is an effect of the method (docs/channels.md).

  // Returns the deadline of the method's own call. Returns nothing if the method has had an effect,
  // so that the scope must go on until it succeeds.
  virtual std::optional<absl::Time> latest() const { return absl::InfiniteFuture(); }
  // Undoes the method, and refuses its call with `why`. Call it to give up because of load, and
  // only while latest() returns a time.
  virtual void RefuseMethod(const kj::Exception& /*why*/) {}
  // Says that the answered call with this SendOptions::id has changed nothing.
  virtual void NoteNoEffect(const ActorId& /*callee*/, Id128 /*call*/) {}
  // Returns true if an operator has allowed a replay to take the recorded answers, although its
  // calls differ from the recorded ones.
  virtual bool AcceptsRecordedCalls() const { return false; }
  // The cluster's format level, which says in which form a fingerprint is recorded.
  virtual uint32_t format_level() const { return 1; }
  // For the results of a method that a module has called inside one of its own calls. Resolves to
  // them, but waits while they have fields that only other nodes know (docs/protocol.md P6.8).
  virtual kj::Promise<Payload> WhenKnown(const ActorId& /*callee*/, uint64_t /*interface_id*/,
                                         uint16_t /*method_id*/, Payload results) {
    return results;
  }
  // For a choice that depends on the time, on chance or on the user's code. In a replay, returns
  // what the method has chosen under this `name` before. Otherwise records `choice`, and returns
  // nullopt.
  virtual std::optional<uint64_t> RecallOrNote(Id128 /*name*/, uint64_t /*choice*/) {
    return std::nullopt;
  }
};

}  // namespace troupe
