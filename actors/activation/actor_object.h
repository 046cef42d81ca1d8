// ActorObject: holds the C++ object of an actor. The object is created from the saved state when a
// turn needs it. Its state is saved at the end of each turn.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_fields.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/method_context.h"

namespace troupe {

class ActorObject {
 public:
  ActorObject(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept) {}
  KJ_DISALLOW_COPY(ActorObject);

  // Returns null if no object exists.
  ActorBase* get() const { return const_cast<ActorBase*>(actor_.get()); }
  bool ready = false;         // OnActivate() has ended, so other turns may run.
  uint64_t restarts_due = 0;  // How often to try to create a new object, even if no call comes.

  // Creates the object and loads its state. If this program would lose data of a newer one, creates
  // no object, and sets `why_too_new` to a text such as "its state has a value in ...".
  kj::Maybe<kj::Exception> Make(ActorContext& context, kj::Own<CallOrigin> refs,
                                std::string& why_too_new);
  void Drop();  // Destroys the object later.

  // Runs the method that `call` names.
  kj::Promise<void> Dispatch(const InboundCall& call, MethodContext& context) {
    return Dispatch(self_.CodeFor(call), call.header().interface_id, call.header().method_id,
                    context);
  }
  kj::Promise<void> Dispatch(const DirectCall& call, MethodContext& context) {
    return Dispatch(self_.code.For(call.occasion), call.interface_id, call.method_id, context);
  }
  kj::Promise<void> Dispatch(UserCode code, uint64_t interface_id, uint16_t method_id,
                             MethodContext& context);

  std::string Encode() const;
  // Encodes the object's state, and puts it into KeptState if it differs from `before`. Also saves
  // the changes of the actor's rows. Returns an error, and saves nothing, if the state is too
  // large, or if the actor's Save() or `admit` throws. `admit` gets the number of bytes by which
  // the actor would grow. It is asked only while the memory of some node is full.
  using Admit = absl::FunctionRef<void(int64_t growth_bytes)>;
  kj::Maybe<kj::Exception> Save(const std::string& before, Admit admit);
  kj::Maybe<kj::Exception> Save(const std::string& before) {
    return Save(before, [](int64_t) {});
  }

 private:
  std::string WhyTooNew(IncomingMessage& state, const UnknownFields* unknown) const;
  void SaveOrThrow(const std::string& before, Admit admit);
  Payload Encode(OutgoingMessage& message) const;

  ActorSelf& self_;
  KeptState& kept_;
  kj::Own<ActorBase> actor_;
  std::unique_ptr<KeptFields> kept_fields_;  // Null unless the loaded state had unknown fields.
};

}  // namespace troupe
