// Activation: creates the actor's object when a turn needs it, and decides what happens after a
// failed turn.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/rpc/status.h"

namespace troupe {

// ---- The object

// Creates the actor's object, except during the pause after a failure. Returns true if the object
// is ready. Returns false during that pause, and while OnActivate() runs.
bool Activation::Ready() {
  if (self_.supervisor && self_.Now() < self_.supervisor->not_before()) {
    failures_.WakeAt(self_.supervisor->not_before());
    return false;
  }
  BeginObject();
  if (!object_.ready && turn_ == nullptr && self_.supervisor) {
    failures_.WakeAt(self_.supervisor->not_before());
  }
  return object_.ready;
}

void Activation::BeginObject() {
  if (object_.restarts_due > 0) --object_.restarts_due;
  std::string why_too_new;
  auto failure = object_.Make(context_, origins_.OfTurns(), why_too_new);
  KJ_IF_MAYBE (e, failure) {
    DropObject();
    return OnFailedOwnTurn(
        Failed(absl::StrCat("the snapshot of actor ", self_.Name(), " does not load: ", Words(*e))),
        TurnKind::kActivate);
  }
  if (!why_too_new.empty()) return OnNewerState(why_too_new);
  if (!self_.type.activates) {
    object_.ready = true;
    if (self_.supervisor) self_.supervisor->OnActivated();
    return;
  }
  StartOwn(TurnKind::kActivate, kept_.OwnTurnId(),
           [this]() -> kj::Promise<void> { return object_.get()->OnActivate(); });
}

void Activation::DropObject() {
  // The timers end with the object, so the next one's OnActivate() must soon start them again.
  if (object_.ready && self_.type.activates && !retirement_.deactivated)
    object_.restarts_due = uint64_t{1} + self_.type.options.supervision.failures_max;
  object_.ready = false;
  timers_.CancelAll();
  object_.Drop();
}

// Suspends the actor, because this program would lose data that a newer one has saved (P6.8). The
// waiting calls go back to their callers, and a run that was cut short stays as it is. Both go on
// when the shard has a primary with the newer program.
void Activation::OnNewerState(const std::string& why) {
  object_.restarts_due = 0;
  failures_.AwaitNewerProgram(why);
  for (auto& entry : mailbox_.TakeAll()) {
    if (entry.call.get() != nullptr) entry.call->Finish(failures_.SentBack());
  }
  AnnounceWake();
}

void Activation::OnRollBack() {
  DropObject();  // It has the state that was undone.
  AnnounceWake();
}

// ---- Failures

// Called when a method has failed with an error. The error counts as a failure of the actor only if
// the options of its type say so (see Supervision).
void Activation::OnFailedCall(const kj::Exception& failure) {
  using Directive = Supervision::Directive;
  const Directive directive = self_.type.options.supervision.directive;
  if (directive == Directive::kRestart) return;
  if (erasing()) return;
  if (directive == Directive::kEscalate) {
    RefuseWaiting(failures_.Note(failure, "a call"));
  } else {
    object_.restarts_due = 0;
    RefuseWaiting(Overloaded(absl::StrCat(
        "actor ", self_.Name(), " was stopped by the failure of a call: ", Words(failure))));
    TellOfEnd(ActorEnd::kStopped, failure);
  }
  AnnounceWake();
}

void Activation::TellOfEnd(ActorEnd end, const kj::Exception& why) {
  if (parts_ != nullptr) parts_->OnEnd(end, Words(why));
}

// The actor is not to blame, so it only pauses before the turn is tried again.
void Activation::OnRefusedOwnTurn(const kj::Exception& why, TurnKind kind) {
  if (kind == TurnKind::kDeactivate) return OnFailedOwnTurn(why, kind);
  failures_.Pause();
  if (const ErrorCode code = ErrorCodeOf(why);
      code == ErrorCode::kMemoryFull || code == ErrorCode::kCongested) {
    if (kind == TurnKind::kPart) self_.shard.OnWakeRefused();  // `status` says why.
  } else if (const auto held_back = self_.worker.retry_warnings().Admit(self_.Now())) {
    self_.host.log().Warning(
        "a turn without a caller was refused, and is tried again",
        {{"actor", self_.Name()}, {"error", Words(why)}, {"not_logged", *held_back}});
  }
  if (kind == TurnKind::kActivate) RefuseWaiting(why);
  AnnounceWake();
}

void Activation::OnFailedOwnTurn(const kj::Exception& failure, TurnKind kind, TableId part) {
  if (erasing() && !tentative()) return;
  const char* const what = kind == TurnKind::kActivate     ? "its activation"
                           : kind == TurnKind::kDeactivate ? "its OnDeactivate"
                           : kind == TurnKind::kTimer      ? "a timer"
                                                           : NamesOf(part).turn;
  self_.host.log().Warning("a turn without a caller failed",
                           {{"actor", self_.Name()}, {"turn", what}, {"error", Words(failure)}});
  if (kind == TurnKind::kDeactivate) return;
  const auto directive = self_.type.options.supervision.directive;
  const bool stops = directive == Supervision::Directive::kStop;
  auto refusal = failures_.Note(failure, what);
  if (kind == TurnKind::kActivate || stops || self_.suspended()) {
    if (stops) object_.restarts_due = 0;
    RefuseWaiting(refusal);
    if (stops) TellOfEnd(ActorEnd::kStopped, failure);
  }
  AnnounceWake();
}

void Activation::RefuseWaiting(const kj::Exception& why) {
  if (cut_ != nullptr) RefuseCutTurn(why);
  // Take all entries out of the mailbox before answering any call. A caller on this worker may send
  // its next call as soon as it gets its answer, and this loop must not refuse that call, too.
  auto refused = mailbox_.TakeAll();
  for (auto& entry : refused) {
    if (entry.call.get() != nullptr) entry.call->Finish(kj::cp(why));
  }
}

size_t Activation::CountTold() const {
  size_t count = 0;
  for (size_t i = 0; i < mailbox_.size(); ++i) {
    const InboundCall* call = mailbox_.at(i).call.get();
    count += call != nullptr && IsToldLetter(call->header().id);
  }
  return count;
}

size_t Activation::DropTold(const kj::Exception& why) {
  auto calls =
      mailbox_.TakeCalls([](const InboundCall& call) { return IsToldLetter(call.header().id); });
  for (auto& call : calls) {
    MarkAsDropped(*call);
    call->Finish(kj::cp(why));
  }
  return calls.size();
}

absl::Status Activation::Unsuspend() {
  if (auto released = failures_.Release(); !released.ok()) return released;
  AnnounceWake();
  RunReady();
  return absl::OkStatus();
}

std::string Activation::WhySuspended() const {
  if (unfit()) return absl::StrCat(self_.Name(), ": ", parts_->unfit());
  return absl::StrCat(self_.Name(), ": ", self_.supervisor ? self_.supervisor->last_error() : "");
}

// ---- Code that has crashed a node or blocked a worker (P8.4)

std::optional<kj::Exception> Activation::Refusal(const InboundCall& call) const {
  const Quarantine& quarantine = self_.worker.quarantine();
  if (!quarantine.Concerns(self_.id)) return std::nullopt;
  return quarantine.Refusal(self_.Now(), self_.CodeFor(call));
}

// Called between turns. Returns true if the actor is suspended, or its next turn has to wait.
bool Activation::Quarantined() {
  const Quarantine& quarantine = self_.worker.quarantine();
  if (!quarantine.Concerns(self_.id) || (cut_ != nullptr && cut_->is_retried)) return false;
  if (const auto suspension = quarantine.Suspension(self_.id)) {
    if (kept_.reads > 0) return true;
    if (object_.ready) DropObject();  // Ends its timers.
    if (!tentative()) TellOfEnd(ActorEnd::kSuspended, *suspension);
    RefuseWaiting(*suspension);
    return true;
  }
  if (!quarantine.Holds(self_.Now(), self_.id, NextPlace())) return false;
  failures_.WakeAt(self_.Now() + absl::Milliseconds(50));
  return true;
}

// Called just before a turn would begin. Returns true if the turn may have damaged the memory of a
// node that has crashed, and has to wait until it can run apart from other such turns (P8.5).
bool Activation::WaitsForTrial() {
  Suspects& suspects = self_.worker.suspects();
  if (suspects.empty()) return waits_for_trial_ = false;
  const InboundCall* call = nullptr;
  if (object_.ready && cut_ != nullptr) {
    call = cut_->call.get();
  } else if (const auto next = object_.ready ? NextEntry() : std::nullopt) {
    call = mailbox_.at(*next).call.get();
  }
  const auto ask_again =
      suspects.Admit(self_.Now(), call ? self_.CodeFor(*call) : self_.CodeFor(NextPlace()));
  if (ask_again) failures_.WakeAt(*ask_again);
  return waits_for_trial_ = ask_again.has_value();
}

// Returns where the next turn runs, unless a call starts it. Calls are held before they get into
// the mailbox, so that they keep nothing else waiting.
const char* Activation::NextPlace() const {
  if (!object_.ready) return place::kLoad;
  if (cut_ != nullptr)
    return kept_.begun->table != 0 && parts_ ? NamesOf(kept_.begun->table).code : "";
  if (mailbox_.empty()) return "";
  const Mailbox::Entry& first = mailbox_.at(0);
  if (first.part != 0 && parts_ != nullptr) return NamesOf(first.part).code;
  return first.timer.get() != nullptr ? place::kTimer : "";
}

void Activation::OnQuarantine() {
  AnnounceWake();
  if (turn_ == nullptr && pace_ != Pace::kBusy && Quarantined()) return;
  RunReady();
}

}  // namespace troupe
