// CallOrigins: sends the calls that an actor makes. Treats calls of a turn, of Resume(), of a
// $readOnly method and of Tell() differently.
//
// Used on one event loop only. An actor calls other actors by refs. Each ref holds the CallOrigin
// that sends its calls. A ref may outlive the activation: after Detach(), calls by the ref fail
// with DISCONNECTED.
#pragma once

#include <memory>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/callees.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/call_scope.h"

namespace troupe {

class CallOrigins {
 public:
  CallOrigins(ActorSelf& self, KeptState& kept);
  ~CallOrigins() noexcept(false);
  KJ_DISALLOW_COPY(CallOrigins);

  Callees& callees() { return callees_; }
  const Callees& callees() const { return callees_; }

  // Returns the CallOrigin for the refs that the methods of the actor use. Each call belongs to the
  // turn that is running when the call is made.
  kj::Own<CallOrigin> OfTurns();
  // Returns the CallOrigin for refs that Resume() uses outside of turns.
  kj::Own<CallOrigin> OfResume() { return kj::addRef(*of_resume_); }
  // Returns the CallOrigin for Tell(), which adds the calls to the turn instead of sending them.
  kj::Own<CallOrigin> Told() { return kj::addRef(*told_); }
  // Resolves when the running turn may send calls to other actors, and HTTP requests. Before that,
  // all in-sync copies must have the changes of the actor's earlier turns (P6.6), and must know
  // that this turn has begun (P6.21).
  kj::Promise<void> SafeToCall();
  // See ActorContext::BeginScope().
  kj::Own<CallScope> BeginScope(std::string_view called);

  // Makes a call to another actor on behalf of a $readOnly method or of one of this actor's helper
  // objects (children.h). These callers run outside the turns that may change the actor. The call
  // gets an id like that of a client's call, so the callee does not learn which actor made it.
  kj::Promise<Payload> CallWithoutTurn(CallHeader header, Payload params, absl::Time deadline);

  void Detach();

 private:
  class TurnOrigin;
  class ResumeOrigin;
  class ToldOrigin;
  class TurnScope;

  bool MayBeLocal(const CallHeader& header) const;

  ActorSelf& self_;
  KeptState& kept_;
  Callees callees_;
  kj::Own<TurnOrigin> of_turns_;
  kj::Own<CallOrigin> of_resume_;
  kj::Own<CallOrigin> told_;
  // Numbers the calls of CallWithoutTurn(). Null before the first such call.
  std::unique_ptr<ClientSequence> sequence_;
};

}  // namespace troupe
