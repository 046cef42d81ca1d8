// Activation: begins and ends the turns that may change the actor, and saves what they have
// changed.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/actors/state/replica_mutations.h"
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
  kept_.turn = turn_.get();
  turn_->number = self_.shard.next_turn++;
  turn_->frame.deadline = deadline;
  if (cut_ == nullptr || !kept_.in_run()) return;
  turn_->is_replay = true;
  turn_->journal = std::move(std::exchange(cut_, nullptr)->journal);
  if (turn_->journal != nullptr) turn_->journal->Attach(*this);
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
  turn_->unattended = IsUnattended(header.id);
  turn_->unread_call = &header;
  if (header.claim != nullptr) {
    // If the actor was to be deactivated because its shard is moving, cancel that. OnDeactivate()
    // could not run before the savepoint ends, and the move need not wait that long, because the
    // next primary has the savepoint, too.
    if (!tentative() && retirement_.why == Retirement::Why::kForMove) {
      retirement_.why = Retirement::Why::kNone;
    }
    kept_.Stage();  // The savepoint must not reach the replicas before the end of its turn.
    if (!tentative())
      Parts().claim_waits = {header.chain.empty() ? std::nullopt
                                                  : std::optional(header.chain.back().turn)};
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
  const Journal* const journal = turn_->journal.get();
  if (IsReadyNow(running) && (journal == nullptr || (journal->settled() && !journal->refusal())))
    return AnswerTurn(nullptr);
  kept_.Frame();
  turn_->waits = true;
  turn_->running = self_.WhenOver(kj::mv(running),
                                  [this](kj::Maybe<kj::Exception> e) { OnCodeEnded(kj::mv(e)); });
}

// Closes the turn of a call, and answers the call.
void Activation::AnswerTurn(kj::Maybe<kj::Exception> failure) {
  auto call = kj::mv(turn_->call);
  if (self_.stopped) return;
  call->NoteEnd();
  auto context = kj::mv(turn_->context);
  CallOutcome outcome = context->Outcome(failure, [&] { return self_.Describe(*call); });
  if (IsToldLetter(call->header().id))
    turn_->frees_bytes = static_cast<uint32_t>(sizeof(HeldLetter) + call->params().size_bytes());
  const bool dropped = turn_->dropped, was_replay = turn_->is_replay;
  if (dropped) MarkAsDropped(*call);
  const std::shared_ptr<Journal> journal = turn_->journal;
  if (journal != nullptr && journal->has_called())
    self_.worker.slice().overload().OnAwaits(call->method);
  const TurnEnd end = CloseTurn(failure);
  if (end == TurnEnd::kFailedAfterEffect && !IsLetter(call->header().id) && !dropped)
    ReportHalfDone(*call, KJ_ASSERT_NONNULL(failure), *journal, was_replay);
  Answer(kj::mv(call), std::move(outcome), failure, end);
  if (journal != nullptr) journal->Forget();  // The answer to a letter still needs it.
}

// A client that hears the error of its own method knows what to make of it, so that is only logged.
// But the client may have left, and an error of troupe says nothing about the work that is half
// done.
void Activation::ReportHalfDone(const InboundCall& call, const kj::Exception& why,
                                const Journal& journal, bool was_replay) {
  if (internal::FindValue(why)) return;  // A declared error is an outcome like any other.
  const bool is_of_troupe =
      why.getType() != kj::Exception::Type::FAILED || ErrorCodeOf(why) != ErrorCode::kNone;
  if (call.answered() || was_replay || is_of_troupe) {
    return self_.shard.KeepDeadLetter(self_.id, self_.Describe(call), why,
                                      journal.DescribeEffects(), &call);
  }
  if (const auto held_back = self_.worker.retry_warnings().Admit(self_.Now())) {
    self_.host.log().Warning("a method has thrown after an effect, which stays",
                             {{"call", self_.Describe(call)},
                              {"effect", journal.DescribeEffects().front()},
                              {"error", Words(why)},
                              {"not_logged", *held_back}});
  }
}

// Answers a call whose turn has ended, and decides what happens if that call arrives again.
void Activation::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome,
                        kj::Maybe<kj::Exception>& failure, TurnEnd end) {
  using enum CallAnswers::Retry;
  const CallHeader& header = call->header();
  auto retry = kGetsThisAnswer;
  switch (end) {
    case TurnEnd::kSucceeded:
      break;
    case TurnEnd::kRefused:
      // The run has given way in a cycle. Nothing else would begin a client's call again.
      if (ErrorCodeOf(KJ_ASSERT_NONNULL(failure)) == ErrorCode::kCallCycle && !IsFromActor(*call))
        return mailbox_.PutBack(kj::mv(call));
      retry = kRunsAgain;
      break;
    case TurnEnd::kFailed:
      // These callers retry a temporary error under the same id, and would get it for ever.
      if (IsPassing(failure) && (ToldCall(header.id) != nullptr || HasKey(header.id)))
        retry = kRunsAgain;
      break;
    case TurnEnd::kFailedAfterEffect:
      // A temporary error would invite a retry, which would have the effect a second time.
      if (!IsPassing(failure)) break;
      failure =
          Failed(absl::StrCat(self_.Describe(*call),
                              " has failed after it had changed something else, which stays: ",
                              Words(KJ_ASSERT_NONNULL(failure))),
                 ErrorCode::kFailedAfterEffect);
      break;
  }
  KJ_IF_MAYBE (e, failure) {
    outcome.emplace<kj::Exception>(kj::cp(*e));
    if (ToldCall(header.id) != nullptr && retry == kGetsThisAnswer)  // It may be kept.
      ChargeStorageQuota(self_, header.metadata,
                         kNewActorBytes + std::ssize(call->params().bytes()));
  }
  if (header.claim != nullptr) {  // Even an error goes back as results, which name the lock.
    outcome.emplace<Payload>(parts_->holder()->Wrap(outcome));
    retry = kGetsThisAnswer;
  }
  calls_.Answer(kj::mv(call), std::move(outcome), retry);
  if (end == TurnEnd::kRefused) return;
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
  if (cut_ != nullptr && cut_->call.get() != nullptr) chain = cut_->call->header().chain;
  const char* const place = part != 0 ? NamesOf(part).code : PlaceOf(kind);
  BeginOwnTurn(kind, place, inbound, chain, absl::InfiniteFuture());
  KeepLooking();  // Or the shard would not know that a turn runs.
  turn_->part = part;
  turn_->unattended = part != 0;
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
  turn_->running = self_.WhenOver(kj::mv(running),
                                  [this](kj::Maybe<kj::Exception> e) { OnCodeEnded(kj::mv(e)); });
}

void Activation::EndOwn(kj::Maybe<kj::Exception> failure) {
  const TurnKind kind = turn_->kind;
  const TableId part = turn_->part;
  const bool dropped = turn_->dropped;
  auto timer = kj::mv(turn_->timer);
  const std::shared_ptr<Journal> journal = turn_->journal;
  const TurnEnd end = CloseTurn(failure);
  if (timer.get() != nullptr) timers_.Ended(*timer);
  switch (end) {
    case TurnEnd::kSucceeded:
      if (kind != TurnKind::kActivate) break;
      object_.ready = object_.get() != nullptr;  // It may have erased the actor.
      if (self_.supervisor) self_.supervisor->OnActivated();
      break;
    case TurnEnd::kRefused:
      OnRefusedOwnTurn(KJ_ASSERT_NONNULL(failure), kind);
      break;
    case TurnEnd::kFailed:
    case TurnEnd::kFailedAfterEffect: {
      const kj::Exception& why = KJ_ASSERT_NONNULL(failure);
      const bool has_effects = end == TurnEnd::kFailedAfterEffect;  // Only the turn of a part can.
      if (part != 0 && TellPartOfFailure(part, why, dropped || has_effects)) break;
      if (has_effects && !dropped) {
        self_.shard.KeepDeadLetter(self_.id, absl::StrCat(NamesOf(part).turn, " of ", self_.Name()),
                                   why, journal->DescribeEffects(), nullptr);
      }
      OnFailedOwnTurn(why, kind, part);
      break;
    }
  }
  if (journal != nullptr) journal->Forget();
  if (part != 0) AnnounceWake();
}

// Returns true if the part deals with the failure of its turn, so that the actor has not failed.
bool Activation::TellPartOfFailure(TableId part, const kj::Exception& failure, bool is_final) {
  if (erasing() && !tentative()) return true;
  DeepPart* const deep = parts_->FindDeep(part);
  if (deep != nullptr && deep->TakesFailure(failure)) return true;
  if (is_final) parts_->GiveUpTurn(part);
  return false;
}

// ---- The end of a turn

// A run ends only when the outcomes of all its effects are known. A replay that has left out one of
// them waits here for an operator.
void Activation::OnCodeEnded(kj::Maybe<kj::Exception> failure) {
  if (self_.stopped) return;
  Journal* const journal = turn_->journal.get();
  if (journal != nullptr && journal->refusal()) return EndTurn(kj::cp(*journal->refusal()));
  if (journal == nullptr || journal->settled()) return EndTurn(kj::mv(failure));
  turn_->failure = kj::mv(failure);
  turn_->running =
      self_.WhenOver(journal->WhenSettled(turn_->failure), [this](kj::Maybe<kj::Exception>) {
        if (!self_.stopped) OnCodeEnded(kj::mv(turn_->failure));
      });
}

void Activation::OnRefused() {
  turn_->may_be_refused = true;
  tasks_.add(kj::evalLater([this, number = turn_->number] {
    if (self_.stopped || turn_ == nullptr || turn_->number != number) return;
    EndOpenTurn(kj::cp(*turn_->journal->refusal()));
  }));
}

void Activation::EndTurn(kj::Maybe<kj::Exception> failure) {
  {
    const Pace before = std::exchange(pace_, Pace::kBusy);
    KJ_DEFER(pace_ = before);
    turn_->kind == TurnKind::kCall ? AnswerTurn(kj::mv(failure)) : EndOwn(kj::mv(failure));
  }
  if (!self_.stopped) RunReady();
}

Activation::TurnEnd Activation::EndOf(const kj::Maybe<kj::Exception>& failure) const {
  if (failure == nullptr) return TurnEnd::kSucceeded;
  if (kept_.has_effects() && !Mutated(kRetriedAfterEffect)) return TurnEnd::kFailedAfterEffect;
  const bool lacks_memory = ErrorCodeOf(KJ_ASSERT_NONNULL(failure)) == ErrorCode::kMemoryFull;
  return IsPassing(failure) && (turn_->may_be_refused || lacks_memory) ? TurnEnd::kRefused
                                                                       : TurnEnd::kFailed;
}

// Saves what the turn has changed. Returns the error if that is not possible.
kj::Maybe<kj::Exception> Activation::KeepChanges() {
  if (turn_->part != 0) {
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(turn_->part, ActorPart::Next::kGoOn)) return kj::mv(*e);
  }
  if (!turn_->erases) return SaveTurn();
  auto failure = kj::runCatchingExceptions([this] { kept_.Erase(); });
  DropObject();
  if (failure != nullptr) return failure;
  object_.restarts_due = 0;
  self_.shard.EraseDeadLetters(self_.id);
  return nullptr;
}

// Saves what the turn has changed, or undoes it if the turn has failed. Changes that cannot be
// saved fail the turn, and set `failure`.
Activation::TurnEnd Activation::CloseTurn(kj::Maybe<kj::Exception>& failure) {
  if (turn_->journal != nullptr) turn_->journal->Detach();
  const bool was_run = turn_->kind == TurnKind::kCall || turn_->kind == TurnKind::kPart;
  turn_->tentative = false;
  if (failure == nullptr) {
    failure = KeepChanges();
  } else if (turn_->part != 0) {
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(turn_->part, ActorPart::Next::kRetry)) failure = kj::mv(*e);
  }
  const TurnEnd end = EndOf(failure);
  auto closed = std::move(turn_);
  kept_.turn = nullptr;
  KJ_IF_MAYBE (e, failure) {
    self_.host.log().Debug("turn failed", {{"actor", self_.Name()}, {"error", Words(*e)}});
    DropObject();  // The next turn creates a new object.
    kept_.GoBack(*closed);
  } else if (closed->erases ||
             // The next object's OnActivate() may do the same, and no waiting call would ever run.
             (closed->deactivates && (closed->kind != TurnKind::kActivate || mailbox_.empty()))) {
    if (retirement_.why != Retirement::Why::kForMove) retirement_.why = Retirement::Why::kAsked;
  }
  if (was_run) ForgetBegunTurn();
  // A caller in this shard may pass the answer on once the changes of all actors are safe (P6.24).
  const bool local = closed->kind == TurnKind::kCall && kept_.has_local_calls;
  if (kept_.NoteMoved(*closed) || local || kept_.state_changed) kept_.MarkDirty();
  // Its work may own what the user has captured.
  if (closed->waits && closed->kind != TurnKind::kCall)
    DestroyLater(self_.tasks, std::move(closed));
  return end;
}

}  // namespace troupe
