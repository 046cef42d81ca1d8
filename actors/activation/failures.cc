#include "troupe/actors/activation/failures.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

Supervisor& NeedSupervisor(ActorSelf& self) {
  if (!self.supervisor)
    self.supervisor = std::make_unique<Supervisor>(self.type.options.supervision);
  return *self.supervisor;
}

}  // namespace

Failures::Reaction Failures::OnFailedCall(const kj::Exception& failure) {
  using Directive = Supervision::Directive;
  const Directive directive = self_.type.options.supervision.directive;
  if (directive == Directive::kRestart) return {Reaction::kNothing};
  // An erasure ends the running turns, and that is not the actor's fault.
  if (self_.parts != nullptr && self_.parts->erases()) return {Reaction::kNothing};
  if (directive == Directive::kEscalate)
    return {Reaction::kRefuseWaiting, Count(failure, "a call")};
  return {Reaction::kStop,
          Overloaded(absl::StrCat("actor ", self_.Name(),
                                  " was stopped by the failure of a call: ", Words(failure)))};
}

Failures::Reaction Failures::OnFailedOwnTurn(const kj::Exception& failure, TurnKind kind,
                                             TableId part) {
  if (self_.parts != nullptr && self_.parts->erases_now()) return {Reaction::kNothing};
  const char* const what = kind == TurnKind::kActivate     ? "its activation"
                           : kind == TurnKind::kDeactivate ? "its OnDeactivate"
                           : kind == TurnKind::kTimer      ? "a timer"
                                                           : self_.NameOfPartTurn(part);
  self_.host.log().Warning("a turn without a caller failed",
                           {{"actor", self_.Name()}, {"turn", what}, {"error", Words(failure)}});
  if (kind == TurnKind::kDeactivate) return {Reaction::kNothing};  // The object ends anyway.
  kj::Exception refusal = Count(failure, what);
  if (self_.type.options.supervision.directive == Supervision::Directive::kStop)
    return {Reaction::kStop, kj::mv(refusal)};
  // Calls can wait through a pause, but not for an actor that cannot start or is suspended.
  if (kind == TurnKind::kActivate || self_.suspended())
    return {Reaction::kRefuseWaiting, kj::mv(refusal)};
  return {Reaction::kPause};
}

Failures::Reaction Failures::OnRefusedOwnTurn(const kj::Exception& why, TurnKind kind) {
  constexpr absl::Duration kPause = absl::Milliseconds(250);  // Short, because calls wait, too.
  if (kind == TurnKind::kDeactivate) return OnFailedOwnTurn(why, kind);  // It is never retried.
  NeedSupervisor(self_).PauseUntil(self_.Now() + kPause);
  if (const ErrorCode code = ErrorCodeOf(why);
      code == ErrorCode::kMemoryFull || code == ErrorCode::kCongested) {
    // These causes need no warning, because `troupe status` reports them.
    if (kind == TurnKind::kPart) self_.shard.OnWakeRefused();
  } else if (const auto held_back = self_.worker.retry_warnings().Admit(self_.Now())) {
    self_.host.log().Warning(
        "a turn without a caller was refused, and is tried again",
        {{"actor", self_.Name()}, {"error", Words(why)}, {"not_logged", *held_back}});
  }
  if (kind == TurnKind::kActivate) return {Reaction::kRefuseWaiting, kj::cp(why)};
  return {Reaction::kPause};
}

void Failures::OnActivated() {
  if (self_.supervisor) self_.supervisor->OnActivated();
}

// Counts a failure of the turn `what`, such as "a timer", and so begins a pause or a suspension.
// Returns the error with which waiting calls can be refused.
kj::Exception Failures::Count(const kj::Exception& failure, const std::string& what) {
  const absl::Time now = self_.Now();
  const auto& rules = self_.type.options.supervision;
  const std::string error = absl::StrCat(what, " failed: ", Words(failure));
  if (rules.directive == Supervision::Directive::kEscalate) return Suspend(error);
  NeedSupervisor(self_).OnFailure(now, self_.host.random(), error);
  if (self_.suspended()) return Suspend(error);
  return Overloaded(absl::StrCat("actor ", self_.Name(), " could not go on: ", error));
}

kj::Exception Failures::Suspend(const std::string& error) {
  NeedSupervisor(self_).Suspend(self_.Now(), error);
  self_.host.log().Error("actor suspended", {{"actor", self_.Name()}, {"error", error}});
  self_.shard.OnSuspended(self_.id, true);
  WakeAt(self_.supervisor->not_before());
  if (self_.parts != nullptr) self_.parts->OnEnd(ActorEnd::kSuspended, error);
  return SuspendedError();
}

void Failures::AwaitNewerProgram(const std::string& why) {
  NeedSupervisor(self_).AwaitNewerProgram(self_.Now(), "it waits for a newer program: " + why);
  if (const auto held_back = self_.worker.retry_warnings().Admit(self_.Now())) {
    self_.host.log().Warning("an actor waits for a newer program",
                             {{"actor", self_.Name()}, {"why", why}, {"not_logged", *held_back}});
  }
  self_.shard.OnSuspended(self_.id, true);
  self_.shard.SeekNewerProgram(self_.id.type);
  WakeAt(self_.supervisor->not_before());
}

Moved Failures::SentBack() const {
  return {0,
          absl::StrCat("actor ", self_.Name(), " is suspended: ", self_.supervisor->last_error())};
}

kj::Exception Failures::SuspendedError() const {
  return Overloaded(absl::StrCat(
      "actor ", self_.Name(), " is suspended: ", self_.supervisor->last_error(),
      "; it is tried again after ",
      absl::FormatDuration(self_.type.options.supervision.suspended_for),
      ", or at once by `troupe resume ", QuoteForShell(self_.id.ToString(self_.type.name)), "`"));
}

std::string Failures::WhySuspended() const {
  if (self_.unfit()) return absl::StrCat(self_.Name(), ": ", self_.parts->unfit());
  return absl::StrCat(self_.Name(), ": ", self_.supervisor ? self_.supervisor->last_error() : "");
}

absl::Status Failures::Release() {
  if (!self_.suspended()) {
    return absl::FailedPreconditionError(absl::StrCat("actor ", self_.Name(), " is not suspended"));
  }
  self_.supervisor->Release();
  wake_at_ = absl::InfiniteFuture();
  self_.shard.OnSuspended(self_.id, false);
  return absl::OkStatus();
}

void Failures::WakeAt(absl::Time when) {
  if (when >= wake_at_ || when == absl::InfiniteFuture()) return;
  wake_at_ = when;
  self_.tasks.add(self_.host.timer().afterDelay(ToKj(when - self_.Now())).then([this, when] {
    if (self_.stopped || wake_at_ != when) return;
    wake_at_ = absl::InfiniteFuture();
    if (self_.supervisor && !self_.suspended()) self_.shard.OnSuspended(self_.id, false);
    self_.turns.RunReady();
  }));
}

void Failures::Look(absl::Time now) {
  if (!self_.supervisor || !self_.supervisor->Forgettable(now)) return;
  // The alarm that ends the suspension may come just after this, and would find no supervisor.
  if (self_.supervisor->awaits_newer_program()) self_.shard.OnSuspended(self_.id, false);
  self_.supervisor = nullptr;
}

}  // namespace troupe
