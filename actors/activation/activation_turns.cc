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
  turn_ = std::make_unique<Turn>(kind, std::move(code),
                                 NestedCalls::Parts{self_, kept_, calls_, origins_, object_});
  refused_for_memory_ = false;
  kept_.turn = turn_.get();
  turn_->number = self_.shard.next_turn++;
  turn_->repeated = kept_.begins_anew;
  turn_->frame.deadline = deadline;
}

void Activation::BeginOwnTurn(TurnKind kind, const char* place, Id128 id, const CallChain& callers,
                              absl::Time deadline) {
  object_.Checkpoint();
  BeginTurn(kind, self_.CodeFor(place), deadline);
  turn_->frame.Identify(self_.id, id, callers);
}

// ---- Turns that run a call

void Activation::StartMutating(kj::Own<InboundCall> call) {
  const auto& header = call->header();
  // While memory is full, each step is saved at once, so that a step that grows can be refused.
  const bool checkpointed = self_.InfoOf(*call).checkpointed && header.claim == nullptr &&
                            !self_.worker.memory().AnyAt(MemoryLevel::kFull);
  // The error of an earlier checkpoint fails this turn, which must not undo newer steps.
  if (!checkpointed || object_.has_checkpoint_error()) object_.Checkpoint();
  BeginTurn(TurnKind::kCall, self_.CodeFor(*call), call->deadline());
  turn_->checkpointed = checkpointed;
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
  // If an earlier attempt to save the actor's state (a checkpoint) has failed, fail this call with
  // that error instead of running it, so that some caller learns of the failure. One-way Tell()
  // calls are exempt, because nobody would see their error.
  auto lost = ToldCall(header.id) == nullptr ? object_.TakeCheckpointError() : nullptr;
  turn_->checkpoint_failed = lost != nullptr;
  if (lost == nullptr) lost = WhyPutOff();
  if (header.claim != nullptr && lost == nullptr && kept_.state->empty() &&
      self_.InfoOf(*turn_->call).read_only) {
    const UserCode::Scope scope(turn_->code);  // The right to read must not store a new actor.
    const auto encode = [this] { turn_->state_before = object_.Encode(); };
    KJ_IF_MAYBE (e, kj::runCatchingExceptions(encode)) lost = std::make_unique<kj::Exception>(*e);
  }
  auto running = lost != nullptr ? kj::Promise<void>(kj::mv(*lost))
                                 : object_.Dispatch(*turn_->call, *turn_->context);
  AwaitMethod(kj::mv(running));
}

void Activation::AwaitMethod(kj::Promise<void> running) {
  if (IsReadyNow(running) && turn_->nested.empty()) return AnswerTurn(nullptr);
  kept_.Frame();
  if (self_.mutations.open_turn_saved && object_.Save(*kept_.state) == nullptr) kept_.MarkDirty();
  turn_->waits = true;
  turn_->has_waited = true;
  turn_->running = self_.WhenOver(kj::mv(running),
                                  [this](kj::Maybe<kj::Exception> e) { EndMutating(kj::mv(e)); });
  TakeReturned();
}

void Activation::EndMutating(kj::Maybe<kj::Exception> failure) {
  if (!turn_->nested.empty()) {
    return turn_->nested.RunAtEnd(
        [this, failure = kj::mv(failure)]() mutable { EndMutating(kj::mv(failure)); });
  }
  {
    const Pace before = std::exchange(pace_, Pace::kBusy);
    KJ_DEFER(pace_ = before);
    AnswerTurn(kj::mv(failure));
  }
  if (!self_.stopped) RunReady();
}

// Returns true if the call of the running turn may simply run again when it is repeated (P6.27).
bool Activation::MayRunTwice(const InboundCall& call) const {
  return self_.InfoOf(call).idempotent && !IsLetter(call.header().id) &&
         call.header().claim == nullptr && !turn_->persisted &&
         !turn_->frame.HasStepsBut({TurnFrame::kWaits}) && turn_->told == 0;
}

// Closes the turn of a call, and answers the call.
void Activation::AnswerTurn(kj::Maybe<kj::Exception> failure) {
  auto call = kj::mv(turn_->call);
  if (self_.stopped) return;
  turn_->tentative = false;
  call->NoteEnd();
  auto context = kj::mv(turn_->context);
  CallOutcome outcome = context->Outcome(failure, [&] { return self_.Describe(*call); });
  ClosedTurn closed{.may_run_twice = MayRunTwice(*call),
                    .run = turn_->frame.RunWithSteps(),
                    .has_called = turn_->frame.HasCalled(),
                    .traceless = !turn_->waits && call->header().claim == nullptr};
  if (IsToldLetter(call->header().id))
    turn_->frees_bytes = static_cast<uint32_t>(sizeof(HeldLetter) + call->params().size_bytes());
  closed.undone = CloseTurn(failure);
  Answer(kj::mv(call), std::move(outcome), failure, closed);
}

void Activation::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome,
                        kj::Maybe<kj::Exception>& failure, const ClosedTurn& turn) {
  const auto& [undone, may_run_twice, run, has_called, traceless] = turn;
  const bool refused = undone && refused_for_memory_;
  // With a claim, an error goes back as results, which a repeated caller must hear again.
  const bool is_passing = call->header().claim == nullptr && IsPassing(failure);
  const bool insists = is_passing && Insists(call->header().id);
  const auto* of_client = std::get_if<ClientCall>(&call->header().id);
  const bool keyed = is_passing && of_client != nullptr && of_client->sequence == kChosenId;
  const bool again = insists && undone;
  const bool passes = (keyed && undone) || (refused && traceless);
  const bool runs_again = again || (passes && !has_called) || (may_run_twice && failure == nullptr);
  if ((insists || keyed) && !runs_again) {
    // The call has left traces, so it never runs again. The caller retries after any error except
    // FAILED, and would get the same error for ever. So turn the error into FAILED.
    failure = Failed(absl::StrCat("Interrupted: ", self_.Describe(*call),
                                  undone ? " has failed, and its calls are not undone: "
                                         : " has failed, and some of its changes stay: ",
                                  Words(KJ_ASSERT_NONNULL(failure))),
                     ErrorCode::kInterrupted);
  }
  KJ_IF_MAYBE (e, failure) outcome.emplace<kj::Exception>(kj::cp(*e));
  if (call->header().claim != nullptr) outcome.emplace<Payload>(parts_->holder()->Wrap(outcome));
  if (run) kept_.EndRun(*run, again ? FailedAttempt() : Journals::Attempt::kLast);
  if (has_called) self_.worker.slice().overload().OnAwaits(call->method);
  using enum CallAnswers::Repeat;
  calls_.Answer(kj::mv(call), std::move(outcome), runs_again ? kRunsAgain : kGetsThisAnswer);
  KJ_IF_MAYBE (e, failure) OnFailedCall(*e);
}

// Called when a turn has begun. Moves the calls that this turn is waiting for out of the mailbox,
// and runs them within the turn. Such calls exist if the turn is repeated after a failover: its
// first run called another actor, and that actor has called back since. If the callback stayed in
// the mailbox, it and the turn would wait for each other.
void Activation::TakeReturned() {
  auto returned = mailbox_.TakeReturned([this](auto chain) { return Waits(chain.front()); });
  for (auto& call : returned) turn_->nested.Add(kj::mv(call));
  turn_->nested.Run();
}

// A callback must not overtake an answer that has arrived before it.
void Activation::RunCallbacksAfterAnswers() {
  Journals& journals = self_.shard.journals();
  if (!journals.hands_out()) return turn_->nested.Run();
  turn_->nested.HoldNewest();
  auto run = [this, number = turn_->number](Payload&&) {
    if (turn_ != nullptr && turn_->number == number) turn_->nested.ReleaseOldest();
  };
  tasks_.add(journals.InOrder(Id128(), Payload()).then(kj::mv(run), [](kj::Exception&&) {}));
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
  turn_->run_of_part = inbound;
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
  TakeReturned();
}

void Activation::EndOwn(kj::Maybe<kj::Exception> failure) {
  if (self_.stopped) return;
  if (!turn_->nested.empty()) {
    return turn_->nested.RunAtEnd(
        [this, failure = kj::mv(failure)]() mutable { EndOwn(kj::mv(failure)); });
  }
  const TurnKind kind = turn_->kind;
  const TableId part = turn_->part;
  auto timer = kj::mv(turn_->timer);
  const auto run = turn_->frame.RunWithSteps();
  const bool keeps = kept_.KeepsFailures();
  const bool again = CloseTurn(failure) || (failure != nullptr && !keeps);
  if (run) kept_.EndRun(*run, again && part != 0 ? FailedAttempt() : Journals::Attempt::kLast);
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

// Saves what the turn changed. If the turn failed, undoes the changes instead, unless the options
// of the actor's type say that a failed turn keeps its changes. Returns true if all changes of the
// turn are undone.
bool Activation::CloseTurn(kj::Maybe<kj::Exception>& failure) {
  KJ_IF_MAYBE (e, failure) {
    refused_for_memory_ |= turn_->met_congestion && e->getType() == kj::Exception::Type::OVERLOADED;
  }
  const bool keeps = kept_.KeepsFailures();
  if (failure == nullptr && !keeps) {
    KJ_IF_MAYBE (e, turn_->nested.spoiled()) failure = kj::cp(*e);
  }
  bool undo = failure != nullptr && (!keeps || turn_->checkpoint_failed);
  if (const TableId part = turn_->part; part != 0) {
    using enum ActorPart::Changes;
    undo |= !turn_->has_run;  // Even a type that keeps failed turns has this work still to do.
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(part, undo ? kAreUndone : kStay)) {
      refused_for_memory_ |= ErrorCodeOf(*e) == ErrorCode::kMemoryFull;
      failure = kj::mv(*e);
      undo = true;
    }
  }
  if (!undo) {
    kj::Maybe<kj::Exception> unsaved;
    if (turn_->erases) {
      unsaved = kj::runCatchingExceptions([this] { kept_.Erase(); });
      KJ_IF_MAYBE (e, unsaved) refused_for_memory_ |= ErrorCodeOf(*e) == ErrorCode::kMemoryFull;
      DropObject();
      if (unsaved == nullptr) object_.restarts_due = 0;
    } else if (!turn_->checkpointed || !object_.SaveLater()) {
      unsaved = SaveTurn();
    }
    undo = unsaved != nullptr;  // A state that cannot be saved is a failure of the turn.
    // If steps are lost, or changes that a failed method should keep, the caller must learn that.
    if (failure == nullptr || (undo && (turn_->checkpointed || refused_for_memory_))) {
      failure = kj::mv(unsaved);
    }
  }
  // Their callers' later calls may be in the mailbox. Only an interrupted turn runs before them.
  if (auto callbacks = turn_->nested.Close(); !callbacks.empty()) {
    const bool behind_cut_turn =
        turn_->kind == TurnKind::kActivate && CutTurnIsNext(kept_, mailbox_);
    mailbox_.Insert(behind_cut_turn ? 1 : 0, std::move(callbacks));
  }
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
  const bool all = undo && !closed->persisted;
  // Its nested calls may be on the stack, and its work may own what the user has captured.
  if (closed->waits && (closed->nested.used() || closed->kind != TurnKind::kCall))
    DestroyLater(self_.tasks, std::move(closed));
  return all;
}

// ---- Saving in the middle of a turn, after a $reentrant call

// Saves what the running turn has changed so far. If the turn fails later, only its later changes
// are undone. The call is still answered only at the end of the turn (P6.8).
kj::Maybe<kj::Exception> Activation::Persist() {
  if (self_.stopped) return Disconnected("the actor has been deactivated");
  // If a $reentrant call within this turn has changed the actor and then failed, the whole turn
  // will be undone. So save no changes of the turn.
  KJ_IF_MAYBE (e, turn_->nested.spoiled()) {
    if (!kept_.KeepsFailures()) return kj::cp(*e);
  }
  KJ_IF_MAYBE (e, SaveTurn()) {
    turn_->checkpoint_failed = turn_->checkpointed;
    return kj::mv(*e);
  }
  turn_->checkpoint_failed = false;
  turn_->state_before = std::nullopt;
  const InboundCall* call = CallOfTurn();
  if (call != nullptr) calls_.Store(*call, nullptr);
  turn_->nested.StoreInterrupted();
  kept_.NoteMoved(*kept_.turn);
  if (!std::exchange(turn_->persisted, true) && turn_->part != 0) {
    self_.shard.journals().ForgetUndone(self_.id, turn_->run_of_part);  // See may_skip_reads().
  }
  // Some changes are now saved, so the method must not run again. If a failover cuts it short, its
  // caller gets the error Interrupted.
  if (call != nullptr) ForgetBegunTurn(kept_);
  kept_.MarkDirty();
  return nullptr;
}

// Tells the shard's copies which turn is running, so that the next primary can repeat it after a
// failover. Leaves out the turn's call if it must not be repeated: that is, if the method has
// already saved some changes.
void Activation::NoteBegun() {
  const InboundCall* call = CallOfTurn();
  NoteBegunTurn(self_, kept_, turn_->persisted ? nullptr : call);
}

}  // namespace troupe
