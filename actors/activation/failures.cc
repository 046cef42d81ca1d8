#include "troupe/actors/activation/failures.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

Supervisor& NeedSupervisor(ActorSelf& self) {
  if (!self.supervisor)
    self.supervisor = std::make_unique<Supervisor>(self.type.options.supervision);
  return *self.supervisor;
}

}  // namespace

kj::Exception Failures::Note(const kj::Exception& failure, const std::string& what) {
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

void Failures::Pause() {
  constexpr absl::Duration kPause = absl::Milliseconds(250);  // Its calls wait, too.
  NeedSupervisor(self_).PauseUntil(self_.Now() + kPause);
}

kj::Exception Failures::SuspendedError() const {
  return Overloaded(absl::StrCat("actor ", self_.Name(), " is suspended: ",
                                 self_.supervisor->last_error(), "; it is tried again after ",
                                 absl::FormatDuration(self_.type.options.supervision.suspended_for),
                                 ", or at once by `troupe resume ", self_.Name(), "`"));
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
  // The alarm for the end of the suspension may come just after this.
  if (self_.supervisor->awaits_newer_program()) self_.shard.OnSuspended(self_.id, false);
  self_.supervisor = nullptr;
}

}  // namespace troupe
