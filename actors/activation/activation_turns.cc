// Activation: begins and ends the turns that may change the actor, and saves what they have
// changed.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/cut_turn.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/destroy_later.h"

namespace troupe {
namespace {

const char* PlaceOf(TurnKind kind) {
  if (kind == TurnKind::kActivate) return place::kLoad;
  return kind == TurnKind::kTimer ? place::kTimer : place::kEnd;
}

}  // namespace

void Activation::BeginTurn(TurnKind kind, UserCode code, absl::Time deadline) {
  turn_ = std::make_unique<Turn>(kind, std::move(code));
  refused_for_memory_ = false;
  kept_.turn = turn_.get();
  turn_->number = self_.shard.next_turn++;
  turn_->repeated = kept_.begins_anew;
  turn_->frame.deadline = deadline;
}

void Activation::BeginOwnTurn(TurnKind kind, const char* place, Id128 id, const CallChain& callers,
                              absl::Time deadline) {
  BeginTurn(kind, self_.CodeFor(place), deadline);
  turn_->frame.Identify(self_.id, id, callers);
}

// ---- Turns that run a call

void Activation::StartMutating(kj::Own<InboundCall> call) {
  const auto& header = call->header();
  BeginTurn(TurnKind::kCall, self_.CodeFor(*call), call->deadline());
  turn_->insists = Insists(header.id);
  turn_->unread_call = &header;
  if (header.claim != nullptr) {
    // If the actor was to be deactivated because its shard is moving, cancel that. OnDeactivate()
    // could not run before the savepoint ends, and the move need not wait that long, because the
    // next primary has the savepoint, too.
    if (!tentative() && retirement_.why == Retirement::Why::kForMove) {
      retirement_.why = Retirement::Why::kNone;
    }
    kept_.Stage();  // The savepoint must not reach the copies before the end of its turn.
    Parts().HolderOf(*header.claim).OnTurn(*header.claim);
    turn_->tentative = true;
  }
  turn_->context = kj::refcounted<MethodContext>(call->params(), origins_.OfTurns());
  turn_->frame.metadata = header.metadata;
  call->NoteBegin();
  turn_->call = kj::mv(call);
  auto refusal = WhyPutOff();
  if (header.claim != nullptr && refusal == nullptr && kept_.state->empty() &&
      self_.InfoOf(*turn_->call).read_only) {
    const UserCode::Scope scope(turn_->code);  // The right to read must not store a new actor.
    const auto encode = [this] { turn_->state_before = object_.Encode(); };
    KJ_IF_MAYBE (e, kj::runCatchingExceptions(encode))
      refusal = std::make_unique<kj::Exception>(*e);
  }
  auto running = refusal != nullptr ? kj::Promise<void>(kj::mv(*refusal))
                                    : object_.Dispatch(*turn_->call, *turn_->context);
  AwaitMethod(kj::mv(running));
}

void Activation::AwaitMethod(kj::Promise<void> running) {
  if (IsReadyNow(running)) return AnswerTurn(nullptr);
  kept_.Frame();
  if (self_.mutations.open_turn_saved && object_.Save(*kept_.state) == nullptr) kept_.MarkDirty();
  turn_->waits = true;
  turn_->has_waited = true;
  turn_->running = self_.WhenOver(kj::mv(running),
                                  [this](kj::Maybe<kj::Exception> e) { EndMutating(kj::mv(e)); });
}

void Activation::EndMutating(kj::Maybe<kj::Exception> failure) {
  {
    const Pace before = std::exchange(pace_, Pace::kBusy);
    KJ_DEFER(pace_ = before);
    AnswerTurn(kj::mv(failure));
  }
  if (!self_.stopped) RunReady();
}

// Closes the turn of a call, and answers the call.
void Activation::AnswerTurn(kj::Maybe<kj::Exception> failure) {
  auto call = kj::mv(turn_->call);
  if (self_.stopped) return;
  turn_->tentative = false;
  call->NoteEnd();
  auto context = kj::mv(turn_->context);
  CallOutcome outcome = context->Outcome(failure, [&] { return self_.Describe(*call); });
  const ClosedTurn closed{.run = turn_->frame.RunWithSteps(),
                          .has_called = turn_->frame.HasCalled(),
                          .traceless = !turn_->waits && call->header().claim == nullptr};
  if (IsToldLetter(call->header().id))
    turn_->frees_bytes = static_cast<uint32_t>(sizeof(HeldLetter) + call->params().size_bytes());
  CloseTurn(failure);
  Answer(kj::mv(call), std::move(outcome), failure, closed);
}

void Activation::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome,
                        kj::Maybe<kj::Exception>& failure, const ClosedTurn& turn) {
  const auto& [run, has_called, traceless] = turn;
  const bool refused = failure != nullptr && refused_for_memory_;
  // With a claim, an error goes back as results, which a repeated caller must hear again.
  const bool is_passing = call->header().claim == nullptr && IsPassing(failure);
  const bool insists = is_passing && Insists(call->header().id);
  const auto* of_client = std::get_if<ClientCall>(&call->header().id);
  const bool keyed = is_passing && of_client != nullptr && of_client->sequence == kChosenId;
  const bool runs_again = insists || ((keyed || (refused && traceless)) && !has_called);
  if (keyed && !runs_again) {
    // The call has left traces, so it never runs again. The caller retries after any error except
    // FAILED, and would get the same error for ever. So turn the error into FAILED.
    failure = Failed(absl::StrCat("Interrupted: ", self_.Describe(*call),
                                  " has failed, and its calls are not undone: ",
                                  Words(KJ_ASSERT_NONNULL(failure))),
                     ErrorCode::kInterrupted);
  }
  KJ_IF_MAYBE (e, failure) outcome.emplace<kj::Exception>(kj::cp(*e));
  if (call->header().claim != nullptr) outcome.emplace<Payload>(parts_->holder()->Wrap(outcome));
  if (run) kept_.EndRun(*run, insists ? FailedAttempt() : Journals::Attempt::kLast);
  if (has_called) self_.worker.slice().overload().OnAwaits(call->method);
  using enum CallAnswers::Repeat;
  calls_.Answer(kj::mv(call), std::move(outcome), runs_again ? kRunsAgain : kGetsThisAnswer);
  KJ_IF_MAYBE (e, failure) OnFailedCall(*e);
}

// ---- Turns that are not started by a call

void Activation::StartOwn(TurnKind kind, Id128 inbound, kj::Function<kj::Promise<void>()> work,
                          TableId part, std::string note) {
  // OnActivate() runs because of the first call in the mailbox. So the actors that wait for that
  // call also wait for OnActivate().
  CallChain chain;
  if (kind == TurnKind::kActivate && mailbox_.FirstCall() != nullptr) {
    chain = mailbox_.FirstCall()->header().chain;
  }
  const char* const place = part != 0 ? NamesOf(part).code : PlaceOf(kind);
  BeginOwnTurn(kind, place, inbound, chain, absl::InfiniteFuture());
  KeepLooking();  // Or the shard would not know that a turn runs.
  turn_->part = part;
  turn_->insists = part != 0;
  turn_->note = std::move(note);
  turn_->work = kj::mv(work);
  turn_->waits = true;
  auto running = RunAs(turn_->code, [this] {
    if (auto refusal = WhyPutOff()) kj::throwFatalException(kj::mv(*refusal));
    // A new object may encode to a non-empty state although nothing has changed. Keep
    // this encoding, and compare the state with it after the turn. So a turn that
    // changes nothing saves nothing.
    if (turn_->kind == TurnKind::kActivate || kept_.state->empty()) {
      turn_->state_before = object_.Encode();
    }
    return turn_->work();
  });
  turn_->running =
      self_.WhenOver(kj::mv(running), [this](kj::Maybe<kj::Exception> e) { EndOwn(kj::mv(e)); });
  turn_->has_waited = true;
}

void Activation::EndOwn(kj::Maybe<kj::Exception> failure) {
  if (self_.stopped) return;
  const TurnKind kind = turn_->kind;
  const TableId part = turn_->part;
  auto timer = kj::mv(turn_->timer);
  const auto run = turn_->frame.RunWithSteps();
  CloseTurn(failure);
  const bool again = failure != nullptr && part != 0;
  if (run) kept_.EndRun(*run, again ? FailedAttempt() : Journals::Attempt::kLast);
  if (timer.get() != nullptr) timers_.Ended(*timer);
  KJ_IF_MAYBE (e, failure) {
    OnFailedOwnTurn(*e, kind, part);
  } else if (kind == TurnKind::kActivate) {
    object_.ready = object_.get() != nullptr;  // It may have erased the actor.
    if (self_.supervisor) self_.supervisor->OnActivated();
    ForgetCutCallIfGone(self_, kept_, mailbox_);  // It may have expired meanwhile.
  }
  if (part != 0) AnnounceWake();
  RunReady();
}

// ---- The end of a turn

Journals::Attempt Activation::FailedAttempt() const {
  return refused_for_memory_ ? Journals::Attempt::kHindered : Journals::Attempt::kFailed;
}

// Saves what the turn has changed, or undoes it if the turn has failed. Changes that cannot be
// saved fail the turn, and set `failure`.
void Activation::CloseTurn(kj::Maybe<kj::Exception>& failure) {
  KJ_IF_MAYBE (e, failure) {
    refused_for_memory_ |= turn_->met_congestion && e->getType() == kj::Exception::Type::OVERLOADED;
  }
  if (const TableId part = turn_->part; part != 0) {
    using enum ActorPart::Changes;
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(part, failure != nullptr ? kAreUndone : kStay)) {
      refused_for_memory_ |= ErrorCodeOf(*e) == ErrorCode::kMemoryFull;
      failure = kj::mv(*e);
    }
  }
  if (failure == nullptr && turn_->erases) {
    failure = kj::runCatchingExceptions([this] { kept_.Erase(); });
    KJ_IF_MAYBE (e, failure) refused_for_memory_ |= ErrorCodeOf(*e) == ErrorCode::kMemoryFull;
    DropObject();
    if (failure == nullptr) object_.restarts_due = 0;
  } else if (failure == nullptr) {
    failure = SaveTurn();
  }
  const bool undo = failure != nullptr;
  auto closed = std::move(turn_);
  kept_.turn = nullptr;
  KJ_IF_MAYBE (e, failure) {
    self_.host.log().Debug("turn failed",
                           {{"actor", self_.id.ToString(self_.type.name)}, {"error", Words(*e)}});
  }
  if (undo && self_.mutations.failure_keeps_state) {
    (void)object_.Save(*kept_.state);
  } else if (undo) {
    DropObject();  // The next turn creates a new object.
    kept_.GoBack(*closed);
  }
  // Delete the replicated note that tells the next primary which turn to repeat after a failover.
  // Keep the note if `begins_anew` is set: then only OnActivate() has just ended, and the turn that
  // the note names has yet to be repeated. But an erased actor has no work left for its parts.
  if (kept_.begins_anew && !undo && closed->erases && kept_.begun->kind == BegunTurn::Kind::kPart)
    kept_.begins_anew = false;
  if (!kept_.begins_anew) ForgetBegunTurn(kept_);
  // The next object's OnActivate() may do the same, and the waiting calls would never run.
  if (closed->kind == TurnKind::kActivate && !mailbox_.empty()) closed->deactivates = false;
  if (!undo && (closed->deactivates || closed->erases) &&
      retirement_.why != Retirement::Why::kForMove) {
    retirement_.why = Retirement::Why::kAsked;
  }
  // A caller in this shard may pass the answer on once the changes of all actors are safe (P6.24).
  const bool local = closed->kind == TurnKind::kCall && kept_.has_local_calls;
  if (kept_.NoteMoved(*closed) || local || kept_.state_changed) kept_.MarkDirty();
  // Its work may own what the user has captured.
  if (closed->waits && closed->kind != TurnKind::kCall)
    DestroyLater(self_.tasks, std::move(closed));
}

// Tells the shard's copies which turn is running, so that the next primary can repeat it after a
// failover.
void Activation::NoteBegun() { NoteBegunTurn(self_, kept_, CallOfTurn()); }

}  // namespace troupe
