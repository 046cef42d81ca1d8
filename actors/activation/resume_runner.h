// ResumeRunner: runs an actor's Resume(), the function for work that must be finished even if the
// caller or the node is lost. Resume() runs beside the actor's turns, and is repeated until a turn
// calls CancelResume().
//
// Used on one event loop only. Resume() starts once all in-sync copies have the changes of the turn
// that requested it. If Resume() ends or fails, or the actor's object is destroyed, Resume() starts
// again after a pause. The pause grows with each failure in a row.
#pragma once

#include <list>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/numbered_call.h"

namespace troupe {

class ResumeRunner final : private ResumeContext {
 public:
  class Owner {
   public:
    virtual ActorBase* ReadyObject() = 0;  // Null if no object is ready.
    virtual CallOrigins& origins() = 0;

   protected:
    ~Owner() = default;
  };

  ResumeRunner(ActorSelf& self, KeptState& kept, Owner& owner)
      : self_(self), kept_(kept), owner_(owner) {}
  KJ_DISALLOW_COPY(ResumeRunner);

  // Called when a turn has ended. Starts Resume() if it was requested.
  void Schedule() {
    if (kept_.resume) Begin();
  }

  // ---- Called by RunReady(), between turns
  // True if Resume() waits for the actor's object, or for the end of a savepoint. After
  // that, Start() starts Resume().
  bool due() const { return due_; }
  void Start();
  // Work that Resume() wants to run as a turn (see ResumeContext::InTurn()).
  struct InternalTurn {
    kj::Function<void()> work;
    kj::Own<kj::PromiseFulfiller<void>> done;
  };
  bool has_turns() const { return !turns_.empty(); }
  InternalTurn TakeTurn();

  // Called when a turn has ended. Calls that Resume() has made during the turn have waited for its
  // end, and can now be sent. But if the turn is tentative, they go on waiting.
  void OnTurnOver();
  // Stops Resume() if it runs, because the actor's object is being dropped. Its code can run until
  // the result is destroyed, but has no more effects (C11).
  kj::Promise<void> Drop();
  // Stops Resume() if it runs, and starts it again later if it is still requested.
  void BeginAnew();

 private:
  void Begin();
  void End(kj::Maybe<kj::Exception> failure);
  kj::Promise<void> TurnOver();

  // Implements ResumeContext.
  kj::Promise<void> InTurn(kj::Function<void()> work) override;
  kj::Promise<void> Pause(absl::Duration time) override;
  void Forget(Id128 first, Id128 last) override;
  kj::Promise<Payload> Call(NumberedCall call) override;
  kj::Own<CallOrigin> ResumeOrigin() override { return owner_.origins().OfResume(); }

  ActorSelf& self_;
  KeptState& kept_;
  Owner& owner_;
  uint32_t run_ = 0;        // Rises whenever a Resume() is dropped.
  bool scheduled_ = false;  // Resume() is about to start, or runs.
  bool due_ = false;
  std::list<InternalTurn> turns_;
  kj::Maybe<kj::Promise<void>> running_;
  absl::Duration pause_ = absl::ZeroDuration();
  // One entry for each call that Resume() has made and that waits for the end of the running turn.
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> waiting_;
};

}  // namespace troupe
