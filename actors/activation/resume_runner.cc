#include "troupe/actors/activation/resume_runner.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/destroy_later.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kResumeAgain{absl::Milliseconds(20), absl::Seconds(1)};
// If Resume() fails when the pauses between its attempts are already this long, the failure is
// logged as a warning.
constexpr absl::Duration kFailsForLong = kResumeAgain.max;

}  // namespace

void ResumeRunner::Begin() {
  if (scheduled_ || self_.stopped || kept_.savepoint != nullptr) return;
  scheduled_ = true;
  auto wait = pause_ > absl::ZeroDuration() ? self_.host.timer().afterDelay(ToKj(pause_))
                                            : kj::Promise<void>(kj::READY_NOW);
  self_.tasks.add(kept_.EarlierSafe()
                      .then([wait = kj::mv(wait)]() mutable { return kj::mv(wait); })
                      .then([this] { Start(); },
                            [this](kj::Exception&&) {
                              scheduled_ = false;  // The activation is being stopped.
                            }));
}

void ResumeRunner::Start() {
  due_ = false;
  // A tentative request counts only when the end of the savepoint is replicated. Begin() waits for
  // that.
  const bool tentative = kept_.savepoint != nullptr && !kept_.savepoint->resume;
  if (self_.stopped || !kept_.resume || tentative) {
    scheduled_ = false;
    return;
  }
  // If the actor has a savepoint, start as soon as it ends. A later attempt might find the next
  // one, again and again.
  ActorBase* object = kept_.savepoint == nullptr ? owner_.ReadyObject() : nullptr;
  if (object == nullptr) {
    due_ = true;
    return self_.turns.RunReady();
  }
  kept_.resuming = true;
  auto run = RunAs(self_.CodeFor(place::kResume), [this, object] { return object->Resume(*this); });
  running_ = self_.WhenOver(kj::mv(run), [this](kj::Maybe<kj::Exception> e) { End(kj::mv(e)); });
  if (has_turns()) self_.turns.RunReady();
}

void ResumeRunner::End(kj::Maybe<kj::Exception> failure) {
  KJ_IF_MAYBE (e, failure) {
    const auto& log = self_.host.log();
    const std::initializer_list<LogField> fields = {{"actor", self_.id.ToString(self_.type.name)},
                                                    {"error", Words(*e)}};
    // It is normal that Resume() fails and is tried again. So only log a warning after
    // several failures in a row.
    if (pause_ >= kFailsForLong) {
      log.Warning("Resume() failed again, and will be tried again", fields);
    } else {
      log.Debug("Resume() failed, and will be tried again", fields);
    }
  }
  pause_ = failure == nullptr ? absl::ZeroDuration() : pause_;
  BeginAnew();
}

kj::Promise<void> ResumeRunner::Drop() {
  ++run_;
  KJ_IF_MAYBE (running, std::exchange(running_, nullptr)) {
    kept_.resuming = scheduled_ = false;
    // These are destroyed after `running`, which may wait for their promises.
    return running->attach(std::exchange(waiting_, {}), std::exchange(turns_, {}));
  }
  return kj::READY_NOW;
}

void ResumeRunner::BeginAnew() {
  DestroyLater(self_.tasks, Drop());
  kept_.EndResumeIfDone();  // It may have made calls after CancelResume().
  pause_ = kept_.resume ? kResumeAgain.Next(pause_) : absl::ZeroDuration();
  Schedule();
}

ResumeRunner::InternalTurn ResumeRunner::TakeTurn() {
  auto turn = kj::mv(turns_.front());
  turns_.pop_front();
  return turn;
}

kj::Promise<void> ResumeRunner::TurnOver() {
  if (!kept_.open() && kept_.savepoint == nullptr) return kj::READY_NOW;
  auto paf = kj::newPromiseAndFulfiller<void>();
  waiting_.push_back(kj::mv(paf.fulfiller));
  return kj::mv(paf.promise);
}

void ResumeRunner::OnTurnOver() {
  if (kept_.savepoint != nullptr) return;
  // fulfill() only schedules the waiting calls. They continue in a later iteration of the event
  // loop.
  for (auto& waiter : std::exchange(waiting_, {})) waiter->fulfill();
}

// ---- ResumeContext

kj::Promise<void> ResumeRunner::InTurn(kj::Function<void()> work) {
  if (self_.stopped || !kept_.resuming) return Disconnected("the actor has been deactivated");
  auto paf = kj::newPromiseAndFulfiller<void>();
  turns_.push_back({kj::mv(work), kj::mv(paf.fulfiller)});
  self_.used = true;
  if (running_ != nullptr) self_.turns.RunReady();  // A turn that fails must be able to drop it.
  return kj::mv(paf.promise);
}

kj::Promise<void> ResumeRunner::Pause(absl::Duration time) {
  return self_.host.timer().afterDelay(ToKj(time));
}

void ResumeRunner::Forget(Id128 first, Id128 last) {
  if (!kept_.resuming) return;
  auto forget = [this, first, last, run = run_] {
    if (self_.stopped || run != run_) return;  // The turn was undone.
    self_.shard.journals().Forget(self_.id, kRunOfResume, first, last);
  };
  self_.tasks.add(TurnOver().then(kj::mv(forget), [](kj::Exception&&) {}));
}

kj::Promise<Payload> ResumeRunner::Call(NumberedCall call) {
  const Id128 step = NumberedCall::IdOf(call.sequence, call.number, call.part);
  const uint64_t lineage = self_.shard.lineage();
  ActorCall id{self_.id, {step.hi ^ lineage << 48, step.lo}, call.told, true, lineage, call.number};
  if (IsObserverKey(call.target.key)) {
    absl::StrAppend(&id.caller.key, "\n", call.sequence);  // It keeps one number for each caller.
  } else if (call.oldest > 0) {
    Forget(NumberedCall::IdOf(call.sequence, 0, 0),
           NumberedCall::IdOf(call.sequence, call.oldest - 1, 1));
  }
  Ask ask{{.actor = call.target,
           .interface_id = call.interface_id,
           .method_id = call.method_id,
           .id = std::move(id),
           .metadata = std::move(call.metadata)},
          std::move(call.params),
          {},
          kRunOfResume,
          step};
  // Wait for the end of the turn that is running now, but not for turns that begin later.
  return TurnOver().then(
      [this, ask = std::move(ask), run = run_]() mutable -> kj::Promise<Payload> {
        if (self_.stopped || run != run_)
          return Disconnected("the calling actor has been deactivated");
        ask.deadline = self_.Now() + kDeadlineDefault;
        return owner_.origins().CallOfResume(std::move(ask));
      });
}

}  // namespace troupe
