// Activation: ends calls whose deadline has passed, turns that last too long, and the activation
// itself.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// The longest time between two deadline checks (Look()) of an actor that only waits for answers.
constexpr absl::Duration kLookPauseMax = absl::Seconds(1);

kj::Exception StillRunning(const std::string& what, const std::string& why_paused) {
  return Overloaded(absl::StrCat(
      what,
      why_paused.empty()
          ? " is still running at its deadline; it may still take effect"
          : absl::StrCat(" is paused (", why_paused, "); see `troupe runs`. It may go on later"),
      ", and a retry under the same id would get its answer"));
}

}  // namespace

absl::Time Activation::Look(absl::Time now) {
  Spend(self_.host.clock(), Work::kLook);
  absl::Time deadline = absl::InfiniteFuture();
  if (!idle()) {
    deadline = CheckDeadlines(now);
    erasing() && !tentative() ? EndTurnsForErasure(now) : EndWhatNeverEnds(now);
  }
  if (holder() != nullptr) holder()->Look(now);
  // While the shard moves, queued calls run only if a running turn may be waiting for them. Such a
  // turn may have begun since the last check, so check the mailbox again.
  if (!mailbox_.empty() && self_.shard.moving()) RunReady();
  if (self_.stopped) return absl::InfiniteFuture();
  LookAtRun(now);
  failures_.Look(now);
  // The turns of a timer do not restart the idle timeout.
  const bool runs_timer = kept_.open() && turn_->kind == TurnKind::kTimer;
  const bool has_work = runs_timer ? !mailbox_.empty() : !idle();
  if (self_.used || has_work) retirement_.active_at = now;
  self_.used = has_work;  // The work may end long after this look.
  NoteUse();
  if (leaving()) ProceedToRetire();
  return std::min(NextLook(now), idle() ? absl::InfiniteFuture() : deadline);
}

// Returns the time at which the shard must next check this actor's deadlines (Look()). An actor
// that is only waiting (for an answer, for processor time, or for its savepoint to end) is not
// checked on every tick, but at its next deadline or when it calls KeepLooking(). This saves work
// when thousands of actors wait for one busy actor.
absl::Time Activation::NextLook(absl::Time now) const {
  if (leaving()) return now;
  const absl::Time next = std::min(
      {now + kLookPauseMax, holder() == nullptr ? absl::InfiniteFuture() : holder()->NextLook()});
  if (idle()) return tentative() ? next : absl::InfiniteFuture();
  const absl::Time seen = TurnSeen();
  const bool only_waits = running() ? seen != absl::InfiniteFuture()
                                    : pace_ == Pace::kPausing || tentative() || cut_ != nullptr;
  if (!only_waits) return now;
  const InboundCall* const call = CallOfRun();
  const absl::Time deadline = call != nullptr && call->deadline() > now ? call->deadline() : next;
  const absl::Time limit =
      kept_.has_effects() ? absl::InfiniteFuture() : seen + self_.type.options.turn_limit;
  return std::min({next, deadline, mailbox_.first_deadline(), limit,
                   cycles_ != nullptr ? cycles_->next_look() : next});
}

// ---- Runs that wait

void Activation::LookAtRun(absl::Time now) {
  if (cut_ != nullptr) cut_->seen = std::min(cut_->seen, now);
  if (pause_is_logged_ || kept_.begun != nullptr) LogIfPaused(now);
  if (kept_.in_run() && kept_.begun != nullptr && turn_->counted.get() == nullptr) {
    const size_t params = turn_->call.get() != nullptr ? turn_->call->params().size_bytes() : 0;
    turn_->counted =
        self_.worker.waiting_runs.Add({self_.id.type, turn_->code.occasion().place},
                                      WaitingRuns::kRunBytes + 2 * (kept_.state->size() + params));
  }
  const size_t waiting = mailbox_.size() - mailbox_.calls_of_clients();
  if (!running() || waiting == 0) return cycles_.reset();
  if (cycles_ == nullptr) cycles_ = std::make_unique<CycleFinder>(self_);
  const Journal* const journal = kept_.in_run() ? turn_->journal.get() : nullptr;
  const bool waits_for_others = !kept_.in_run() || (journal && journal->has_called());
  cycles_->Look(now, {*LinkOfTurn(), waiting, waits_for_others});
}

// Returns the number by which chains name what the actor runs, or nothing if it runs nothing.
std::optional<uint64_t> Activation::LinkOfTurn() {
  if (!running()) return std::nullopt;
  return turn_ != nullptr ? kept_.Frame().chain.back().turn : 0;
}

Payload Activation::AnswerWaiters(const Payload& request) {
  const Journal* const journal = JournalOfRun();
  return CycleFinder::Answer(request, self_.Now(),
                             {.turn = LinkOfTurn(),
                              .mailbox = mailbox_,
                              .claimed = journal ? journal->ListClaimed() : std::vector<ActorId>(),
                              .claim = tentative() ? &parts_->claim_waits : nullptr});
}

// ---- Calls whose deadline has passed

// Returns the next deadline of a client that waits for the run.
absl::Time Activation::CheckDeadlines(absl::Time now) {
  if (now >= mailbox_.first_deadline()) {
    calls_.EndLateCalls(mailbox_, now, [this] {
      return absl::StrCat(turn_ || cut_ ? absl::StrCat(", running: ", Running()) : "", WhoHolds());
    });
  }
  InboundCall* const call = CallOfRun();
  if (call == nullptr) return absl::InfiniteFuture();
  const bool is_late = call->deadline() <= now;
  if (IsLetter(call->header().id)) return absl::InfiniteFuture();  // It waits for the real answer.
  const auto error = [&] { return StillRunning(self_.Describe(*call), WhyPaused(now)); };
  if (is_late && !call->answered()) call->Finish(error());
  return std::min(
      is_late ? absl::InfiniteFuture() : call->deadline(),
      call->watcher ? call->watcher->EndLateRetries(*call, error) : absl::InfiniteFuture());
}

// ---- Turns that last too long

// Ends turns that have run for as long as the turn_limit of the actor's type allows. Otherwise a
// turn that waits for something that never happens would block its actor for ever. Undoing a turn
// with an effect would leave it half done, so that is left to an operator.
void Activation::EndWhatNeverEnds(absl::Time now) {
  auto why = [this](const std::string& what) {
    self_.host.log().Warning("a turn has not ended, and is undone",
                             {{"actor", self_.Name()}, {"turn", what}});
    return Failed(absl::StrCat(what, " has not ended within ",
                               absl::FormatDuration(self_.type.options.turn_limit),
                               ", the turn_limit of its type, and has been undone: check what it "
                               "waits for, or set a larger turn_limit"),
                  ErrorCode::kTurnLimit);
  };
  reads_.EndOverdue(now, self_.type.options.turn_limit, why);
  if (self_.stopped || turn_ == nullptr) return;
  turn_->seen = std::min(turn_->seen, now);
  if (kept_.has_effects()) return;
  if (now >= turn_->seen + self_.type.options.turn_limit) EndOpenTurn(why(OpenTurn()));
}

void Activation::EndOpenTurn(const kj::Exception& why, Dropped dropped) {
  turn_->dropped = dropped == Dropped::kYes;
  if (turn_->journal != nullptr) turn_->journal->Detach();  // No call that it holds back may leave.
  turn_->running = {};  // Cancels the method while the actor's object still exists.
  EndTurn(kj::cp(why));
}

absl::Time Activation::TurnSeen() const {
  return turn_ == nullptr ? reads_.OldestSeen() : std::min(reads_.OldestSeen(), turn_->seen);
}

// ---- The end of the activation (P6.10)

bool Activation::idle() const {
  return mailbox_.empty() && !parts_wait() && !turn_ && !cut_ && kept_.reads == 0;
}

// Returns true while a move of the shard must wait for this actor. The move does not wait for the
// end of a savepoint, because the next primary has it, too. Once the shard has
// stopped admitting calls for the move, the move does not wait for queued calls either.
bool Activation::busy() const {
  if (MayBeLeftToReplay()) return false;
  const bool only_tentative = tentative() && turn_ == nullptr;
  const bool only_queued = self_.shard.moving() && !running() && !parts_wait();
  return (!idle() && !only_tentative && !only_queued) ||
         retirement_.why == Retirement::Why::kForMove;
}

void Activation::RetireIfIdle(absl::Time now, Timers timers) {
  const bool wakes = timers_.KeepActive() || object_.restarts_due > 0 ||
                     (self_.supervisor && !self_.supervisor->Forgettable(now));
  const bool held = HasUnfinishedWork() || tentative() || (wakes && timers == Timers::kMayKeepIt);
  if (held || !idle() || leaving()) return;
  NoteUse();
  retirement_.why = Retirement::Why::kIdle;
  ProceedToRetire();
}

void Activation::RetireForMove() {
  if (!self_.type.deactivates || !object_.ready || retirement_.deactivated || tentative()) return;
  retirement_.why = Retirement::Why::kForMove;
  ProceedToRetire();
}

void Activation::StayAfterAll() {
  if (retirement_.why == Retirement::Why::kForMove && !retirement_.deactivated) {
    retirement_.why = Retirement::Why::kNone;
  }
  if (mailbox_.empty()) return;
  // The shard's move to another node was cancelled. Calls have piled up meanwhile, both in this
  // mailbox and in a queue of the shard. Let the shard deliver its queue first, and run the mailbox
  // afterwards. Otherwise new calls that this actor makes could overtake calls in that queue.
  RunReadySoon();
}

bool Activation::HasUnfinishedWork() const {
  return cut_ != nullptr || kept_.wakes_at_once() || unfit() ||
         (parts_ != nullptr && parts_->busy());
}

// Returns true if this activation runs no more calls from its mailbox. These calls then wait for
// the actor's next activation.
bool Activation::Leaving() const {
  const bool rests = !HasUnfinishedWork() && !tentative();
  return retirement_.deactivated || (retirement_.why == Retirement::Why::kAsked && rests);
}

void Activation::ProceedToRetire() {
  if (!leaving() || self_.stopped || turn_ != nullptr || kept_.reads > 0) return;
  if (tentative()) return;
  if (!retirement_.deactivated && HasUnfinishedWork()) {
    // If the actor has called Deactivate(), the activation ends when this work is done. Otherwise
    // the activation stays, and a move of the shard does not wait for this work.
    if (retirement_.why != Retirement::Why::kAsked) retirement_.why = Retirement::Why::kNone;
    return;
  }
  if (!Leaving() && NextEntry().has_value()) return;
  if (retirement_.awaiting_safe) return;
  // Many actors become idle together, so a destructor that crashes would end one node after
  // another.
  if (retirement_.why != Retirement::Why::kForMove && object_.ready &&
      self_.worker.quarantine().Holds(self_.Now(), self_.id, place::kEnd)) {
    return;
  }
  if (kept_.batch != retirement_.safe_batch) {
    retirement_.awaiting_safe = true;
    // EarlierSafe() rejects only if the activation is being stopped. Then nothing is left to do.
    tasks_.add(kept_.EarlierSafe().then(
        [this, batch = kept_.batch] {
          retirement_.awaiting_safe = false;
          retirement_.safe_batch = batch;
          RunReady();
        },
        [](kj::Exception&&) {}));
    return;
  }
  if (!std::exchange(retirement_.deactivated, true) && self_.type.deactivates && object_.ready) {
    LimitDeactivation();
    return StartOwn(TurnKind::kDeactivate, kept_.OwnTurnId(),
                    [this]() -> kj::Promise<void> { return object_.get()->OnDeactivate(); });
  }
  AnnounceWake();
  self_.shard.Retire(*this);
}

// Ends the activation if OnDeactivate() takes longer than kDeactivateLimit. The changes that
// OnDeactivate() has made are then lost, because changes are saved only at the end of a turn.
void Activation::LimitDeactivation() {
  tasks_.add(self_.host.timer().afterDelay(ToKj(kDeactivateLimit)).then([this] {
    if (self_.stopped || turn_ == nullptr) return;
    self_.host.log().Warning("OnDeactivate() has not ended in time; its changes are undone",
                             {{"actor", self_.Name()}});
    AnnounceWake();
    self_.shard.Retire(*this);
  }));
}

std::vector<kj::Own<InboundCall>> Activation::TakeWaiting() {
  std::vector<kj::Own<InboundCall>> out;
  for (auto& call : parts_wait() ? parts_->TakeUrgent() : ActorParts::Queue())
    out.push_back(kj::mv(call));
  for (auto& entry : mailbox_.TakeAll()) {
    if (entry.call.get() != nullptr) out.push_back(kj::mv(entry.call));
  }
  for (auto& call : parts_wait() ? parts_->TakeOthers() : ActorParts::Queue())
    out.push_back(kj::mv(call));
  return out;
}

}  // namespace troupe
