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
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/method_context.h"

namespace troupe {

class StateEditor;
class UnknownFields;

class ActorObject {
 public:
  ActorObject(ActorSelf& self, KeptState& kept);
  ~ActorObject() noexcept(false);
  KJ_DISALLOW_COPY(ActorObject);

  // Returns null if no object exists.
  ActorBase* get() const { return const_cast<ActorBase*>(actor_.get()); }
  bool ready() const { return ready_; }  // OnActivate() has ended, so other turns may run.

  // Creates the object and loads its state, or returns the error. `refs` sends the calls of the
  // refs in that state. If this program would lose data of a newer one, creates no object, and sets
  // `why_too_new` to a text such as "its state has a value in ...".
  kj::Maybe<kj::Exception> Make(ActorContext& context, kj::Own<CallOrigin> refs,
                                std::string& why_too_new);
  std::string WhyTooNew() const;  // Returns what Make() would set, for the saved state.
  // Called when OnActivate() has succeeded, or is not needed. The object is gone by then if
  // OnActivate() has erased the actor.
  void OnActivated() { ready_ = get() != nullptr; }
  void Drop();  // Destroys the object later, because its code may be on the stack.

  // After PlanRestart(), a new object is to be made even if no call comes. The attempts end with
  // CancelRestart(), or when there have been enough for the supervisor to suspend the actor.
  void PlanRestart() { restarts_due_ = uint64_t{1} + self_.type.options.supervision.failures_max; }
  void CancelRestart() { restarts_due_ = 0; }
  bool restart_is_due() const { return restarts_due_ > 0; }

  // Runs the method that `call` names, as `code`.
  kj::Promise<void> Dispatch(const UserCode& code, const CallHeader& call, MethodContext& context);

  std::string Encode() const;  // Returns the object's present state, without saving it.
  // Puts the object's state into KeptState if it differs from `before`, which is a result of
  // Encode(), or null for the saved state. Also saves the changes of the actor's rows. Returns an
  // error, and saves nothing, if the state is too large, or if the actor's Save() or `admit`
  // throws. `admit` gets the number of bytes by which the actor would grow. It is asked only while
  // the memory or disk of some node is nearly full.
  using Admit = absl::FunctionRef<void(int64_t growth_bytes)>;
  kj::Maybe<kj::Exception> Save(const std::string* before, Admit admit);
  kj::Maybe<kj::Exception> Save() {
    return Save(nullptr, [](int64_t) {});
  }

 private:
  class KeptFields;

  std::string WhyTooNew(IncomingMessage& state, const UnknownFields* unknown) const;
  void SaveOrThrow(const std::string* before, Admit admit);
  bool SaveByEditor(Admit admit);
  void SaveBesideState(size_t state_bytes, int64_t state_growth, bool is_new, Admit admit);
  UserCode SavingCode() const;
  Payload Encode(OutgoingMessage& message) const;

  ActorSelf& self_;
  KeptState& kept_;
  bool ready_ = false;
  uint64_t restarts_due_ = 0;
  kj::Own<ActorBase> actor_;
  std::unique_ptr<KeptFields> kept_fields_;  // Null unless the loaded state had unknown fields.
  std::unique_ptr<StateEditor> editor_;      // Null until the state is large.
};

}  // namespace troupe
