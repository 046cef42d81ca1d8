// ActorObject: holds the C++ object of an actor. The object is created from the saved state when a
// turn needs it. Its state is saved at the end of each turn.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <string>

#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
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
  bool ready = false;        // OnActivate() has ended, so other turns may run.
  bool restart_due = false;  // Create a new object soon, even if no call comes.

  // Creates the object and loads its state. Sets `state_version` to the version of the stored
  // state. If a newer program has saved that state, creates no object: see IsNewer().
  kj::Maybe<kj::Exception> Make(ActorContext& context, kj::Own<CallOrigin> refs,
                                uint32_t& state_version);
  bool IsNewer(uint32_t state_version) const;
  void Drop();

  // Runs the method that `call` names.
  kj::Promise<void> Dispatch(const InboundCall& call, MethodContext& context);

  std::string Encode() const;
  // Encodes the object's state, and puts it into KeptState if it differs from `before`. Also saves
  // the changes of the actor's StateMaps. Returns an error, and saves nothing, if the state is too
  // large or the actor's Save() throws.
  kj::Maybe<kj::Exception> Save(const std::string& before);
  // Called at the end of a $Troupe.checkpointed method. Notes that the object has changes that are
  // not saved (P6.28). Returns false if they must be saved now after all.
  bool SaveLater();
  // Saves the object's state if SaveLater() has postponed that. Must be called between turns.
  void Checkpoint();

 private:
  ActorSelf& self_;
  KeptState& kept_;
  kj::Own<ActorBase> actor_;
  bool unsaved_ = false;
};

}  // namespace troupe
