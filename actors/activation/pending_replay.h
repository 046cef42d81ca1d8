// PendingReplay: holds a run that a failover or a move has interrupted, until a turn replays it
// (docs/protocol.md P6.21, docs/channels.md R6).
//
// Before a run's first effect leaves, the replicas store which run it is, in KeptState::begun. The
// next primary replays that run before any other, so the run starts from the same state as the
// first time. If the replay cannot begin, a run without effects is refused. A run with effects must
// not be left half done, so it stays here. It is then *paused*, and holds its actor until a new
// build or an operator ends the pause.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_object.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_answers.h"
#include "troupe/actors/activation/kept_state.h"

namespace troupe {

class PendingReplay {
 public:
  PendingReplay(ActorSelf& self, KeptState& kept, CallAnswers& calls, const ActorObject& object)
      : self_(self), kept_(kept), calls_(calls), object_(object) {}
  KJ_DISALLOW_COPY(PendingReplay);

  // Finds the journal and the call of the run that KeptState::begun names.
  void Load();
  // Takes the run of a turn that is being undone, so that it can be replayed without a failover.
  void TakeOver(Turn& turn);

  bool pending() const { return run_ != nullptr; }
  // Returns null if no run is pending, if a part has started it, or if its call is not here.
  InboundCall* call() const { return pending() ? run_->call.get() : nullptr; }
  bool forced() const { return pending() && run_->forced; }  // See Force().

  // ---- The remaining functions may be called only while a run is pending.

  // Keeps `call`, and returns true, if it is the call of the run. That call may have been on its
  // way to the actor already, in which case Load() has not got it.
  bool Adopt(kj::Own<InboundCall>& call);
  // Returns the reason why this program must not run the call, if there is any.
  std::optional<kj::Exception> WhyForbidden() const;
  kj::Own<InboundCall> TakeCall() { return kj::mv(run_->call); }

  // After each of these, no run is pending any more, unless Refuse() returns false.
  std::shared_ptr<Journal> HandOver();    // To the turn that replays it. Null if it has no steps.
  bool Refuse(const kj::Exception& why);  // Returns false, and does nothing, after an effect.
  void End(const kj::Exception& why);     // Its caller gets `why` as a final error.
  void GiveUp();                          // For a run whose call or part's work is gone.

  // Lets the run begin although it has crashed a node, as an operator has asked. With kAreAccepted,
  // each recorded effect stands for the replay's call of the same method, even if their arguments
  // differ (Journal::AcceptRecordedEffects()).
  enum class Recorded : uint8_t { kMustRecur, kAreAccepted };
  void Force(Recorded effects);

  // ---- For reports
  const Journal* journal() const { return run_->journal.get(); }  // Null if it has no steps.
  std::string Name() const;       // Such as "Account.pay on Account/ann".
  std::string WhyPaused() const;  // Empty unless it is paused.
  void Look(absl::Time now) { run_->seen = std::min(run_->seen, now); }
  absl::Time seen() const { return run_->seen; }  // The time of the first Look().

 private:
  // Is allocated by itself, because few actors have one.
  struct Run {
    kj::Own<InboundCall> call;
    std::shared_ptr<Journal> journal;
    absl::Time seen = absl::InfiniteFuture();
    bool forced = false;
  };

  bool has_effects() const { return run_->journal != nullptr && run_->journal->has_effects(); }
  void Forget();

  ActorSelf& self_;
  KeptState& kept_;
  CallAnswers& calls_;
  const ActorObject& object_;
  std::unique_ptr<Run> run_;
};

}  // namespace troupe
