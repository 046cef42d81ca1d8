#include "troupe/actors/activation/activation.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/activation/loose_ends.h"
#include "troupe/actors/activation/method_metadata.h"
#include "troupe/actors/activation/newer_calls.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// A call to an actor of the same shard can run on the caller's stack. This is the limit for the
// depth of such nested calls. A deeper call waits for the event loop.
constexpr size_t kLocalDepthMax = 64;

// The longest time between two deadline checks (Look()) of an actor that only waits for answers.
constexpr absl::Duration kLookPauseMax = absl::Seconds(1);

// How long a move waits for a run that the next primary could replay. A replay sends open requests
// again to services outside, so it is better if the run ends here.
constexpr absl::Duration kMoveWaitsForRun = absl::Seconds(1);

// Returns true if so many actors have called each other directly that the stack must unwind first.
bool TooDeep() { return UserCode::Slot::OfThisThread().depth() >= kLocalDepthMax; }

NextEntryKind KindOfCall(const ActorSelf& self, const InboundCall& call) {
  return self.IsRead(call) ? NextEntryKind::kRead : NextEntryKind::kChange;
}

const char* PlaceOf(TurnKind kind) {
  if (kind == TurnKind::kActivate) return place::kLoad;
  return kind == TurnKind::kTimer ? place::kTimer : place::kEnd;
}

}  // namespace

Activation::Activation(ActivationShard& shard, ActorId id, const ActorType& type)
    : self_{shard.host, shard, std::move(id), type, *this, caller_, tasks_},
      kept_(self_),
      calls_(self_, kept_),
      origins_(self_, kept_),
      timers_(shard.host.timer(), *this),
      context_(self_, kept_, origins_, timers_),
      object_(self_, kept_),
      failures_(self_),
      reads_(self_, kept_, calls_, origins_, object_),
      replay_(self_, kept_, calls_, object_),
      monitor_(self_, kept_, reads_, replay_),
      caller_(self_.worker.router()),
      tasks_(*this) {}

Activation::~Activation() noexcept(false) {
  Stop();
  context_.Close();
  turn_ = nullptr;  // The destructors of a method may still use its turn.
  kept_.turn = nullptr;
}

void Activation::Load(const StoredActor* stored, const std::string& why_lost) {
  if (!why_lost.empty()) Parts().SetUnfit(Failed(why_lost));
  if (stored == nullptr) return;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { kept_.Load(*stored); })) Parts().SetUnfit(*e);
  if (kept_.agenda != nullptr && why_lost.empty()) Parts().Load();
  if (kept_.begun != nullptr) replay_.Load();
  if (self_.unfit()) return;  // Such an actor only refuses calls.
  if (replay_.pending() || kept_.wakes_at_once()) RunReadySoon();
}

void Activation::OnLoadedAfterAll() {
  self_.shard.OnSuspended(self_.id, false);
  Parts().SetFit();
  if (kept_.agenda != nullptr) Parts().Load();
  kept_.AnnounceWake();
  KeepLooking();
  RunReadySoon();
}

ActorParts& Activation::Parts() {
  if (parts_ == nullptr) {
    ActorParts::Owner& owner = *this;
    parts_ = std::make_unique<ActorParts>(self_, kept_, calls_, mailbox_, origins_, owner);
    self_.parts = parts_.get();
  }
  return *parts_;
}

bool Activation::idle() const {
  return mailbox_.empty() && !parts_wait() && !turn_ && !replay_.pending() && kept_.reads == 0;
}

// ---- Calls that arrive

void Activation::Deliver(absl::Time now, kj::Own<InboundCall> call) {
  if (self_.type.options.expire_after) {  // Even a refused call postpones the expiry.
    self_.used = true;
    KeepLooking();
  }
  if (call->header().local_epoch != 0) kept_.has_local_calls = true;
  if (replay_.pending() && !self_.stopped && replay_.Adopt(call)) return;

  const ActorRefusals refusals(
      {self_, kept_, mailbox_, failures_, monitor_, pace_ == Pace::kPausing});
  if (auto refusal = refusals.Check(*call)) return call->Finish(*std::move(refusal));
  const bool for_part = IsForPart(*call);
  if ((for_part || call->header().claim != nullptr) && Parts().OfferToHolder(call)) {
    if (for_part) NoteArrival();
    return;
  }
  if (auto refusal = refusals.CheckRoom(*call)) return call->Finish(*std::move(refusal));

  if (for_part) {
    parts_->Put(kj::mv(call));
  } else if (MaySkipMailbox(now, KindOfCall(self_, *call)) && !self_.worker.slice().over(now)) {
    return RunAtOnce(now, kj::mv(call));
  } else {
    call->Keep();
    mailbox_.Put(kj::mv(call));
  }
  NoteArrival();
}

void Activation::NoteArrival() {
  self_.used = true;
  retirement_.OnCallArrived();
  KeepLooking();
  RunReady();
}

void Activation::DeliverAskState(kj::Own<InboundCall> call) {
  const auto& state = tentative() ? kept_.savepoint->state : kept_.state.bytes();
  Payload out = state->empty() ? EmptyResults() : Payload::Own(CopyWords(*state));
  // Send the answer only when all in-sync replicas have this state. Otherwise a failover could undo
  // changes that the caller has already seen.
  calls_.FinishWhenSafe(kj::mv(call), std::move(out));
  KeepLooking();
}

// ---- Calls to a free actor, which skip the mailbox

[[gnu::always_inline]] inline ActorFacts Activation::Facts() const {
  const ShardPhase shard = self_.shard.phase();
  return {.held = shard.held,
          .moving = shard.moving,
          .has_turn = turn_ != nullptr,
          .reads = kept_.reads,
          .mailbox_is_empty = mailbox_.empty(),
          .parts_wait = parts_wait(),
          .urgent_waits = parts_ != nullptr && parts_->has_urgent(),
          .replay_waits = replay_.pending(),
          .tentative = tentative(),
          .has_object = object_.ready(),
          .restart_is_due = object_.restart_is_due(),
          .new_object_is_unsafe =
              tentative() && !object_.ready() && self_.type.activates && HasTentativeChanges(),
          .unfit = parts_ != nullptr && !parts_->unfit().empty(),
          .stopped = self_.stopped,
          .leaving = leaving(),
          .passes_calls_on = retirement_.asked() && !HasUnfinishedWork(),
          .deactivated = retirement_.deactivated()};
}

// Returns true if no turn is about to begin, and no failure or crash could delay one.
[[gnu::always_inline]] inline bool Activation::HasNoTrouble() const {
  return pace_ == Pace::kFree && self_.supervisor == nullptr &&
         !self_.worker.quarantine().Concerns(self_.id) && self_.worker.suspects().empty();
}

[[gnu::always_inline]] inline bool Activation::MaySkipMailbox(absl::Time now,
                                                              NextEntryKind call) const {
  if (!MayRunAtOnce(Facts(), call) || !HasNoTrouble() || TooDeep()) return false;
  if (call == NextEntryKind::kRead) return true;
  WorkerMemory& memory = self_.worker.memory();
  return memory.level() <= MemoryLevel::kEnough && !memory.WaitToCopy(now, 0);
}

bool Activation::WouldReadAtOnce(absl::Time now) const {
  return MaySkipMailbox(now, NextEntryKind::kRead) && !self_.worker.slice().would_be_over(now);
}

// Runs a call without the mailbox. If its method does not wait, the shard never has to check this
// actor's deadlines.
inline void Activation::RunAtOnce(absl::Time now, kj::Own<InboundCall> call) {
  self_.active_at = now;
  self_.worker.slice().OnTurn();
  self_.worker.OnTurn(self_.shard.id(), self_.id);
  {
    pace_ = Pace::kBusy;
    KJ_DEFER(pace_ = Pace::kFree);
    RunCall(kj::mv(call));
  }
  if (parts_ != nullptr || kept_.reads > 0 || !IsFree(Facts()) || !HasNoTrouble()) NoteArrival();
}

// ---- What runs next

void Activation::RunReadySoon() {
  tasks_.add(kj::evalLater([this] {
    if (!self_.stopped) RunReady();
  }));
}

void Activation::RunReady() {
  // The next turn has new deadlines.
  if (looked_after.state == ListEntry::kPaused) KeepLooking();
  if (pace_ == Pace::kBusy) return;
  if (RunTurns()) ProceedToRetire();
}

// Starts turns until one of them waits, or no work is left. Returns false if there is work that may
// not run now.
bool Activation::RunTurns() {
  // A caller that gets its answer may send its next call at once, while this function is still on
  // the stack. kBusy makes that call wait in the mailbox, instead of re-entering this function.
  const Pace before = std::exchange(pace_, Pace::kBusy);
  KJ_DEFER(if (pace_ == Pace::kBusy) pace_ = before);
  absl::Time first_turn = self_.worker.slice().asked();
  for (int turns = 0; !self_.stopped && turn_ == nullptr; ++turns) {
    BetweenTurns();
    const std::optional<size_t> entry = NextEntry();
    const NextStep step = NextStepOf(Facts(), KindOfEntry(entry));
    if (!HasWork(step)) break;
    // An urgent call does not wait for a slice, because it runs no method.
    if (step != NextStep::kRunUrgent || TooDeep()) {
      if (before == Pace::kPausing || PauseAtEndOfSlice(turns, first_turn)) return false;
      if (turns == 0) first_turn = self_.worker.slice().asked();
      self_.worker.OnTurn(self_.shard.id(), self_.id);
      if (step == NextStep::kAwaitReadsOfOldObject || !WorkerAllowsTurn()) return false;
    }
    if (!TakeStep(step, entry)) return false;
  }
  return true;
}

// Returns false if the next turn has to wait because of a crash, or for lack of memory.
bool Activation::WorkerAllowsTurn() {
  if (Quarantined() || WaitsForTrial()) return false;
  const auto until = copy_pacer_.WaitUntil(self_, kept_, object_, mailbox_.FirstCall());
  if (until) failures_.WakeAt(*until);
  return !until;
}

// Returns false if the work that is left has to wait.
bool Activation::TakeStep(NextStep step, std::optional<size_t> entry) {
  switch (step) {
    case NextStep::kRunUrgent:
      parts_->RunUrgent();
      return true;
    case NextStep::kRefuseWithoutObject:
      holder()->RefuseWithoutObject(mailbox_.Take(*entry).call);
      return true;
    case NextStep::kMakeObject:
      return MakeReady();
    case NextStep::kReplay:
      object_.CancelRestart();
      return StartReplay();
    case NextStep::kRunEntry:
      object_.CancelRestart();
      self_.worker.slice().OnTurn();  // Loading the actor counts as a part of a turn.
      RunEntry(*entry);
      return true;
    case NextStep::kEndRestart:
    case NextStep::kAwaitReads:
      object_.CancelRestart();
      return step == NextStep::kEndRestart;
    default:
      KJ_UNREACHABLE;  // RunTurns() has dealt with the other waits.
  }
}

NextEntryKind Activation::KindOfEntry(std::optional<size_t> index) const {
  if (!index) return NextEntryKind::kNone;
  const InboundCall* const call = mailbox_.at(*index).call.get();
  return call == nullptr ? NextEntryKind::kChange : KindOfCall(self_, *call);
}

// Returns the index of the mailbox entry that may run next, if any. While the actor has a
// savepoint, only calls with its claim may run.
std::optional<size_t> Activation::NextEntry() const {
  if (self_.shard.phase().held) {  // Reads overtake timers, wakes and replays, which all wait.
    if (tentative() || self_.shard.phase().moving) return std::nullopt;
    return mailbox_.Find([this](const InboundCall& call) { return self_.IsRead(call); });
  }
  if (tentative()) {
    if (!mailbox_.HasClaim(kept_.savepoint->claim)) return std::nullopt;
    return mailbox_.Find([this](const InboundCall& call) { return kept_.IsOfSavepoint(call); });
  }
  if (mailbox_.empty()) return std::nullopt;
  if (!self_.shard.phase().moving) return 0;
  // The shard is moving to another node, so queued calls normally wait. But if a running method may
  // be waiting for one of them, run the first queued call that comes from an actor. It overtakes
  // only calls from clients, so each caller's calls stay in order (P6.9).
  return self_.shard.TurnsNeed(mailbox_) ? mailbox_.Find(IsFromActor) : std::nullopt;
}

// Lets the actor's parts do the work that must not happen within a turn.
void Activation::BetweenTurns() {
  if (parts_ == nullptr || self_.stopped || self_.shard.phase().held) return;
  const bool was_tentative = tentative();
  parts_->BetweenTurns();
  if (was_tentative && !tentative()) return BetweenTurns();  // Work waited for the savepoint.
  if (kept_.wakes_at_once()) parts_->PutDueWakes(self_.worker.WallNow());
}

// Returns true, and waits for a later slice, if the worker has run turns for too long or the stack
// is too deep. The actor has just run `turns` turns, beginning at `since`.
bool Activation::PauseAtEndOfSlice(int turns, absl::Time since) {
  using enum TurnSlice::Actor;
  TurnSlice& slice = self_.worker.slice();
  if (!slice.over() && !TooDeep()) return false;
  pace_ = Pace::kPausing;
  slice.Wait(*this, turns == 0 ? kHasWaited : kHasRun);
  if (const size_t calls = mailbox_.size() - mailbox_.calls_of_clients(); calls > 0 && turns > 0)
    backlog_ = kj::heap(slice.overload().CountBacklog(calls, (slice.asked() - since) / turns));
  return true;
}

void Activation::OnSlice() {
  backlog_ = nullptr;
  pace_ = Pace::kFree;
  RunReady();
}

// Called between turns. Returns true if the actor is suspended, or its next turn has to wait.
bool Activation::Quarantined() {
  const Quarantine& quarantine = self_.worker.quarantine();
  if (!quarantine.Concerns(self_.id) || replay_.forced()) return false;
  if (const auto suspension = quarantine.Suspension(self_.id)) {
    if (kept_.reads > 0) return true;
    if (object_.ready()) DropObject();  // Ends its timers.
    if (!tentative() && parts_ != nullptr) parts_->OnEnd(ActorEnd::kSuspended, Words(*suspension));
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
  if (object_.ready() && replay_.pending()) {
    call = replay_.call();
  } else if (const auto next = object_.ready() ? NextEntry() : std::nullopt) {
    call = mailbox_.at(*next).call.get();
  }
  const auto ask_again =
      suspects.Admit(self_.Now(), call ? self_.CodeFor(*call) : self_.CodeFor(NextPlace()));
  if (ask_again) failures_.WakeAt(*ask_again);
  return waits_for_trial_ = ask_again.has_value();
}

// Returns the place (see UserCode) of the code that the next turn runs, or "" if that is a method.
// The Quarantine holds calls back before they get into the mailbox, so that they block no others.
const char* Activation::NextPlace() const {
  if (!object_.ready()) return place::kLoad;
  if (replay_.pending())
    return kept_.begun->table != 0 && parts_ ? parts_->NamesOf(kept_.begun->table).code : "";
  if (mailbox_.empty()) return "";
  const Mailbox::Entry& first = mailbox_.at(0);
  if (first.part != 0 && parts_ != nullptr) return parts_->NamesOf(first.part).code;
  return first.timer.get() != nullptr ? place::kTimer : "";
}

void Activation::OnQuarantine() {
  kept_.AnnounceWake();
  if (turn_ == nullptr && pace_ != Pace::kBusy && Quarantined()) return;
  RunReady();
}

void Activation::RunEntry(size_t index) {
  auto entry = mailbox_.Take(index);
  if (entry.timer.get() != nullptr) return StartTimerTurn(kj::mv(entry.timer));
  if (entry.call.get() == nullptr) return WakePart(entry.part);
  // The call may have waited since before the bug was known.
  if (auto why = self_.WhyQuarantined(*entry.call)) return entry.call->Finish(*std::move(why));
  RunCall(kj::mv(entry.call));
}

[[gnu::always_inline]] inline void Activation::RunCall(kj::Own<InboundCall> call) {
  if (auto refusal = CheckTimeLeft(self_, *call, self_.worker.slice().asked()))
    return call->Finish(*std::move(refusal));
  if (call->header().claim != nullptr) {
    if (!Parts().OfferToHolder(call)) StartMutating(kj::mv(call));
    return;
  }
  const MethodInfo& method = self_.InfoOf(*call);
  if (method.screened_by != 0 && !PassesScreen(method.screened_by, call)) return;
  if (method.read_only) return reads_.Start(kj::mv(call));
  StartMutating(kj::mv(call));
}

// Shows the call to the part that asks for it. Returns true if the call is to run now.
bool Activation::PassesScreen(TableId table, kj::Own<InboundCall>& call) {
  DeepPart* const part = Parts().FindDeep(table);
  const auto screening = part == nullptr ? DeepPart::Screening::kRun : part->Screen(call);
  if (screening != DeepPart::Screening::kWakeFirst) return screening == DeepPart::Screening::kRun;
  // Code that is suspected of a crash may run only by way of the mailbox.
  if (self_.worker.quarantine().Concerns(self_.id) || !self_.worker.suspects().empty()) return true;
  call->Keep();
  mailbox_.PutFirst(kj::mv(call));
  WakePart(table);
  return false;
}

// Begins to replay the interrupted run, or ends it. Returns false if the run is paused instead.
bool Activation::StartReplay() {
  if (const auto why = replay_.WhyForbidden()) return replay_.Refuse(*why);
  if (kept_.begun->kind == BegunTurn::Kind::kPart) {
    WakePart(kept_.begun->table, kept_.begun->note);
  } else if (auto call = replay_.TakeCall(); call.get() != nullptr) {
    call->ExtendDeadline(self_.Now() + kDeadlineDefault);  // The failover has used up its time.
    StartMutating(kj::mv(call));
  }
  if (replay_.pending()) replay_.GiveUp();  // No turn has begun, or it would have taken the run.
  return true;
}

// ---- The actor's object

// Creates the actor's object, except during the pause after a failure. Returns true if the object
// is ready. Returns false during that pause, and while OnActivate() runs.
bool Activation::MakeReady() {
  if (self_.supervisor && self_.Now() < self_.supervisor->not_before()) {
    failures_.WakeAt(self_.supervisor->not_before());
    return false;
  }
  BeginObject();
  if (!object_.ready() && turn_ == nullptr && self_.supervisor) {
    failures_.WakeAt(self_.supervisor->not_before());
  }
  return object_.ready();
}

bool Activation::HasTentativeChanges() const {
  return !kept_.savepoint->changed.empty() || *kept_.savepoint->state != *kept_.state.bytes();
}

void Activation::BeginObject() {
  std::string why_too_new;
  auto failure = object_.Make(context_, origins_.OfTurns(), why_too_new);
  KJ_IF_MAYBE (e, failure) {
    DropObject();
    const kj::Exception why =
        Failed(absl::StrCat("the snapshot of actor ", self_.Name(), " does not load: ", Words(*e)));
    return React(failures_.OnFailedOwnTurn(why, TurnKind::kActivate), why);
  }
  if (!why_too_new.empty()) {
    // This program would lose data that a newer one has saved (P6.8). The waiting calls go back to
    // their callers, and an interrupted run stays as it is. Both go on when the shard has a primary
    // with the newer program.
    object_.CancelRestart();
    failures_.AwaitNewerProgram(why_too_new);
    for (auto& entry : mailbox_.TakeAll()) {
      if (entry.call.get() != nullptr) entry.call->Finish(failures_.SentBack());
    }
    return kept_.AnnounceWake();
  }
  if (!self_.type.activates) {
    object_.OnActivated();
    return failures_.OnActivated();
  }
  StartOwn(TurnKind::kActivate, kept_.OwnTurnId(),
           [this]() -> kj::Promise<void> { return object_.get()->OnActivate(); });
}

void Activation::DropObject() {
  // The timers end with the object, so the next one's OnActivate() must soon start them again.
  if (object_.ready() && self_.type.activates && !retirement_.deactivated()) object_.PlanRestart();
  timers_.CancelAll();
  object_.Drop();
}

void Activation::OnRollBack() {
  DropObject();  // The object still has the changes that were undone.
  kept_.AnnounceWake();
}

// Does what Failures has decided about a turn that has ended with `failure`.
void Activation::React(const Failures::Reaction& reaction, const kj::Exception& failure) {
  using enum Failures::Reaction::Kind;
  switch (reaction.kind) {
    case kNothing:
      return;
    case kPause:
      break;
    case kRefuseWaiting:
      RefuseWaiting(*reaction.refusal);
      break;
    case kStop:
      object_.CancelRestart();
      RefuseWaiting(*reaction.refusal);
      if (parts_ != nullptr) parts_->OnEnd(ActorEnd::kStopped, Words(failure));
      break;
  }
  kept_.AnnounceWake();  // The shard must not wake the actor before the end of a pause.
}

void Activation::RefuseWaiting(const kj::Exception& why) {
  if (replay_.pending()) replay_.Refuse(why);
  // Take all entries out of the mailbox before answering any call. A caller on this worker may send
  // its next call as soon as it gets its answer, and this loop must not refuse that call, too.
  auto refused = mailbox_.TakeAll();
  for (auto& entry : refused) {
    if (entry.call.get() != nullptr) entry.call->Finish(kj::cp(why));
  }
}

// ---- Turns that run a call

[[gnu::always_inline]] inline void Activation::BeginTurn(TurnKind kind, UserCode code,
                                                         absl::Time deadline) {
  // An actor runs one changing turn at a time (P6).
  TROUPE_INVARIANT(turn_ == nullptr, self_.Name(), kind);
  turn_ = std::make_unique<Turn>(kind, std::move(code), deadline);
  kept_.turn = turn_.get();
  turn_->number = self_.shard.next_turn++;
  // No other run begins before an interrupted one, so this turn is its replay.
  if (!replay_.pending() || !kept_.in_run()) return;
  turn_->is_replay = true;
  turn_->journal = replay_.HandOver();
  if (turn_->journal != nullptr) turn_->journal->Attach(*this);
}

void Activation::StartMutating(kj::Own<InboundCall> call) {
  const CallHeader& header = call->header();
  BeginTurn(TurnKind::kCall, self_.CodeFor(*call), call->deadline());
  turn_->unattended = IsUnattended(header.id);
  // A replay may begin with the caller's retry, whose address or claims differ from the first
  // run's.
  const bool replays_call =
      turn_->is_replay && kept_.begun != nullptr && kept_.begun->kind == BegunTurn::Kind::kCall;
  turn_->metadata = (replays_call ? kept_.begun->header : header).metadata;
  turn_->context.emplace(call->params(), origins_.OfTurns());
  turn_->call = kj::mv(call);
  if (header.claim != nullptr) BeginTentative(header);
  turn_->call->NoteBegin();
  auto refusal = WhyTurnIsPutOff(self_, kept_);
  if (header.claim != nullptr && refusal == nullptr && kept_.state.empty() &&
      self_.InfoOf(*turn_->call).read_only) {
    // A read in a transaction is a changing turn, because it takes a lock. It must not store a new
    // actor, so compare the state afterwards with that of the fresh object.
    const UserCode::Scope scope(turn_->code);
    const auto encode = [this] { turn_->state_before = object_.Encode(); };
    KJ_IF_MAYBE (e, kj::runCatchingExceptions(encode))
      refusal = std::make_unique<kj::Exception>(*e);
  }
  const auto dispatch = [&] { return object_.Dispatch(turn_->code, header, *turn_->context); };
  AwaitMethod(refusal != nullptr ? kj::Promise<void>(kj::mv(*refusal))
                                 : turn_->tasks.Run(dispatch));
}

// Prepares the turn of a call with a claim, whose changes a module may undo later.
void Activation::BeginTentative(const CallHeader& call) {
  // If the actor was to be deactivated because its shard is moving, cancel that. OnDeactivate()
  // could not run before the savepoint ends, and the move need not wait that long, because the next
  // primary has the savepoint, too.
  if (!tentative()) retirement_.CancelMove();
  kept_.Stage();  // The savepoint must not reach the replicas before the end of its turn.
  if (!tentative())
    Parts().claim_waits = {call.chain.empty() ? std::nullopt
                                              : std::optional(call.chain.back().turn)};
  Parts().HolderOf(*call.claim).OnTurn(*call.claim);
  turn_->tentative = true;
}

// Ends the turn at once if the method has succeeded and has no open effects, and otherwise later.
inline void Activation::AwaitMethod(kj::Promise<void> running) {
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
  if (self_.stopped) return;
  InboundCall& call = *turn_->call;
  CallOutcome results =
      turn_->context->End({call, &self_.type, kept_.has_effects() ? nullptr : &turn_->tasks},
                          failure, [&] { return self_.Describe(call); });
  if (turn_->journal != nullptr && turn_->journal->has_called())
    self_.worker.slice().overload().OnAwaits(call.method);
  const auto [turn, end] = CloseTurn(failure);
  KJ_IF_MAYBE (e, failure) {
    AnswerFailure(*turn, end, *e);
  } else {
    Answer(kj::mv(turn->call), std::move(results), CallAnswers::Retry::kGetsThisAnswer);
  }
  if (turn->journal != nullptr) turn->journal->Forget();  // The answer to a letter has needed it.
}

// Answers the call of a turn that has failed, and decides what happens if that call arrives again.
void Activation::AnswerFailure(Turn& turn, TurnEnd end, const kj::Exception& cause) {
  using enum CallAnswers::Retry;
  auto call = kj::mv(turn.call);
  call->Keep();  // Only its letter can say whether a direct call has failed or was refused.
  const CallHeader& header = call->header();
  if (turn.dropped) MarkAsDropped(*call);
  const bool is_told = ToldCall(header.id) != nullptr;
  const FailureAnswer answer = AnswerToFailure(
      end, cause,
      {.is_actor = IsFromActor(*call), .retries_under_same_id = is_told || HasKey(header.id)});
  if (answer == FailureAnswer::kBeginAgain) return mailbox_.PutBack(kj::mv(call));
  const bool has_effects = answer == FailureAnswer::kAfterEffect;
  if (has_effects && !IsLetter(header.id) && !turn.dropped)
    calls_.ReportHalfDone(*call, cause, *turn.journal, turn.is_replay);
  const kj::Exception failure =
      has_effects ? ErrorAfterEffect(self_.Describe(*call), cause) : cause;
  const auto retry = answer == FailureAnswer::kTemporary ? kRunsAgain : kGetsThisAnswer;
  if (is_told && retry == kGetsThisAnswer) ChargeForDeadLetter(self_, *call);
  Answer(kj::mv(call), kj::cp(failure), retry);
  if (end != TurnEnd::kRefused) React(failures_.OnFailedCall(failure), failure);
}

[[gnu::always_inline]] inline void Activation::Answer(kj::Own<InboundCall> call,
                                                      CallOutcome&& outcome,
                                                      CallAnswers::Retry retry) {
  if (call->header().claim == nullptr)
    return calls_.Answer(kj::mv(call), std::move(outcome), retry);
  // With a claim, even an error goes back as results, which name the lock.
  calls_.Answer(kj::mv(call), parts_->holder()->Wrap(outcome));
}

CallMetadata Activation::MetadataOfCall() {
  if (!kept_.open()) return reads_.Metadata();
  return MetadataForMethod(turn_->metadata, turn_->call.get());
}

// The run's journal goes to the replicas, so they must also learn which run it belongs to (P6.21).
void Activation::OnShared() {
  if (kept_.begun != nullptr || Mutated(kBegunOutsideBatch)) return;
  kept_.NoteBegunTurn(turn_->call.get());
}

// ---- The actor's own turns, which no call has started

void Activation::BeginOwnTurn(TurnKind kind, const char* place, Id128 id,
                              const CallChain& callers) {
  BeginTurn(kind, self_.CodeFor(place), absl::InfiniteFuture());
  turn_->frame = std::make_unique<TurnFrame>(self_.id, id, callers);
  // All letters for an actor wait for its OnActivate(), which so counts as a method of its own.
  if (kind == TurnKind::kActivate) turn_->frame->relay = Congestion::OfMethod(self_.id, UINT16_MAX);
}

// Runs `work` as a turn. If a part has asked for the turn, `part` and `note` are as in Turn.
void Activation::StartOwn(TurnKind kind, Id128 id, kj::Function<kj::Promise<void>()> work,
                          TableId part, std::string note) {
  // OnActivate() runs because of the first call in the mailbox. So the actors that wait for that
  // call also wait for OnActivate().
  CallChain chain;
  if (kind == TurnKind::kActivate && mailbox_.FirstCall() != nullptr) {
    chain = mailbox_.FirstCall()->header().chain;
  }
  if (replay_.call() != nullptr) chain = replay_.call()->header().chain;
  const char* const place = part != 0 ? parts_->NamesOf(part).code : PlaceOf(kind);
  BeginOwnTurn(kind, place, id, chain);
  KeepLooking();  // Otherwise the shard would not know that a turn runs.
  turn_->part = part;
  turn_->unattended = part != 0;
  turn_->note = std::move(note);
  turn_->work = kj::mv(work);
  turn_->waits = true;
  auto running = RunAs(turn_->code, [this] {
    if (auto refusal = WhyTurnIsPutOff(self_, kept_)) Throw(kj::mv(*refusal));
    // A new object may encode to a non-empty state although nothing has changed. Keep
    // this encoding, and compare the state with it after the turn. So a turn that
    // changes nothing saves nothing.
    if (turn_->kind == TurnKind::kActivate || kept_.state.empty()) {
      turn_->state_before = object_.Encode();
    }
    return turn_->tasks.Run(turn_->work);
  });
  turn_->running = self_.WhenOver(kj::mv(running),
                                  [this](kj::Maybe<kj::Exception> e) { OnCodeEnded(kj::mv(e)); });
}

void Activation::OnTimer(kj::Own<ActorTimer::Entry> entry) {
  if (self_.stopped) return;
  // The mailbox needs no limit here, because an actor has at most kTimersMax timers.
  mailbox_.Put(kj::mv(entry));
  KeepLooking();
  RunReady();
}

void Activation::StartTimerTurn(kj::Own<ActorTimer::Entry> entry) {
  if (entry->cancelled()) return;
  StartOwn(TurnKind::kTimer, kept_.OwnTurnId(), [this, entry = kj::mv(entry)]() mutable {
    auto& work = *entry;
    turn_->timer = kj::mv(entry);
    return work.Run();
  });
}

void Activation::Wake() {
  if (self_.stopped) return;
  if (Parts().PutDueWakes(self_.worker.WallNow())) return RunReady();
  kept_.AnnounceWake();
}

// Lets a part do the work that is due, for which it may start a turn. `replayed` is the note of an
// interrupted turn, which it must start again. If more work is due afterwards, the shard calls
// Wake() again at once.
void Activation::WakePart(TableId table, std::optional<std::string> replayed) {
  std::optional<PartTurn> turn = Parts().Wake(table, replayed);
  if (!turn) return kept_.AnnounceWake();
  auto work = [this, work = kj::mv(turn->work)]() mutable { return work(*object_.get()); };
  StartOwn(TurnKind::kPart, DerivedId(turn->id, self_.id, 0, table, 0), kj::mv(work), table,
           std::move(turn->note));
}

void Activation::EndOwn(kj::Maybe<kj::Exception> failure) {
  const TurnKind kind = turn_->kind;
  const TableId part = turn_->part;
  const bool dropped = turn_->dropped;
  auto timer = kj::mv(turn_->timer);
  const std::shared_ptr<Journal> journal = turn_->journal;
  if (!kept_.has_effects()) FailIfUnawaited(turn_->tasks, failure);
  auto [turn, end] = CloseTurn(failure);
  // The turn's work may own objects that the user has captured. Their destructors must not run in
  // the middle of this bookkeeping.
  DestroyLater(self_.tasks, std::move(turn));
  if (timer.get() != nullptr) timers_.Ended(*timer);
  switch (end) {
    case TurnEnd::kSucceeded:
      if (kind != TurnKind::kActivate) break;
      object_.OnActivated();
      failures_.OnActivated();
      break;
    case TurnEnd::kRefused: {
      const kj::Exception& why = KJ_ASSERT_NONNULL(failure);
      React(failures_.OnRefusedOwnTurn(why, kind), why);
      break;
    }
    case TurnEnd::kFailed:
    case TurnEnd::kFailedAfterEffect: {
      const kj::Exception& why = KJ_ASSERT_NONNULL(failure);
      const bool has_effects = end == TurnEnd::kFailedAfterEffect;  // Only the turn of a part can.
      // A retry would repeat the effects, or restart the work that an operator has ended.
      const auto next = dropped || has_effects ? ActorPart::Next::kGoOn : ActorPart::Next::kRetry;
      const bool is_taken = part != 0 && parts_->OnTurnFailed(part, why, next);
      if (is_taken && parts_->FindDeep(part) != nullptr) break;  // It has told those who wait.
      if (has_effects && !dropped) {
        self_.KeepDeadLetter(
            {.what = absl::StrCat(self_.NameOfPartTurn(part), " of ", self_.Name()),
             .error = Words(why),
             .effects = journal->DescribeEffects(),
             .actor = self_.id});
      }
      if (!is_taken) React(failures_.OnFailedOwnTurn(why, kind, part), why);
      break;
    }
  }
  if (journal != nullptr) journal->Forget();
  if (part != 0) kept_.AnnounceWake();
}

// Erases the actor in a turn that runs none of its code (P6.30). The call that asks for this waits
// among the calls for parts, which run between turns, and not while the actor has a savepoint.
bool Activation::Erase() {
  const bool had_state = !kept_.state.empty();
  DropObject();
  BeginOwnTurn(TurnKind::kErase, place::kEnd, kept_.OwnTurnId(), {});
  turn_->erases = true;
  if (self_.unfit()) parts_->DeleteStoredRows();
  kj::Maybe<kj::Exception> failure;
  CloseTurn(failure);
  KJ_IF_MAYBE (e, failure) Throw(kj::mv(*e));

  if (parts_ != nullptr) parts_->SetFit();
  self_.supervisor = nullptr;
  self_.shard.OnErased(self_.id);
  if (replay_.pending()) replay_.End(EndedByErasure(replay_.Name()));
  calls_.EndAllByErasure(mailbox_);
  return had_state;
}

// Like an erasure, this needs no working object, so it also helps an actor whose OnActivate()
// fails.
void Activation::ReplaceState(Row state) {
  if (replay_.pending()) {
    Throw(Failed(absl::StrCat(replay_.Name(),
                              " waits for its replay, which needs the state as it "
                              "is: see `troupe runs`")));
  }
  if (const std::string why = object_.WhyTooNew(); !why.empty()) Throw(Failed(why));
  DropObject();
  Row before = kept_.state.bytes();
  kept_.state.Set(std::move(state));
  // If the trial has crashed a node, the retry of the call must not crash the next one.
  if (!self_.worker.quarantine().Concerns(self_.id)) {
    std::string why;
    KJ_IF_MAYBE (e, object_.Make(context_, origins_.OfTurns(), why)) why = Words(*e);
    object_.Drop();
    if (!why.empty()) {
      kept_.state.Set(std::move(before));
      Throw(Failed(absl::StrCat(self_.Name(), " cannot load the new state: ", why)));
    }
  }
  kept_.state_changed = true;
  kept_.MarkDirty();
}

void Activation::NoteUse() {
  if (!leaving()) kept_.UpdateLastUse();
}

void Activation::Expire() {
  if (self_.unfit() || self_.worker.quarantine().Concerns(self_.id)) return;
  if (!ClusterClock::Of(self_.host).MayExpire()) return;  // The time may have jumped just now.
  if (self_.shard.HasDeadLetters(self_.id)) return;       // They wait for an operator.
  if (parts_ != nullptr && parts_->HasOpenWork()) return;
  {
    const Pace before = std::exchange(pace_, Pace::kBusy);
    KJ_DEFER(pace_ = before);
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([this] { Erase(); })) {
      self_.host.log().Warning("an actor could not expire",
                               {{"actor", self_.Name()}, {"error", Words(*e)}});
    }
  }
  RunReady();
}

// ---- The end of a turn

// A run ends only when the outcomes of all its effects are known. A replay that has left out one of
// them waits here for an operator.
void Activation::OnCodeEnded(kj::Maybe<kj::Exception> failure) {
  if (self_.stopped) return;
  Journal* const journal = turn_->journal.get();
  if (journal != nullptr && journal->refusal()) return EndTurn(kj::cp(*journal->refusal()));
  if (journal == nullptr || journal->settled()) return EndTurn(kj::mv(failure));
  turn_->running =
      self_.WhenOver(journal->WhenSettled(failure),
                     [this, failure](kj::Maybe<kj::Exception>) { OnCodeEnded(failure); });
}

// The turn's code may be on the stack, so the turn is undone a little later.
bool Activation::HoldsBack(uint64_t type, uint64_t interface_id, uint16_t method_id,
                           const Payload& results) {
  if (HoldNewerResults(self_, {type, interface_id, method_id}, results).empty()) return false;
  if (std::exchange(holds_results_, true)) return true;
  tasks_.add(self_.host.timer().afterDelay(ToKj(kNewerResultsAgain)).then([this] {
    holds_results_ = false;
    if (!self_.stopped && turn_ != nullptr && turn_->journal != nullptr)
      turn_->journal->HandOutAgain();
  }));
  return true;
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
    if (turn_->kind == TurnKind::kCall) {
      AnswerTurn(kj::mv(failure));
    } else {
      EndOwn(kj::mv(failure));
    }
  }
  if (!self_.stopped) RunReady();
}

// Saves what the turn has changed, or undoes it if the turn has failed. Changes that cannot be
// saved fail the turn, and set `failure`.
Activation::ClosedTurn Activation::CloseTurn(kj::Maybe<kj::Exception>& failure) {
  // The actor's parts see the turn that is being saved.
  TROUPE_INVARIANT(turn_ != nullptr && kept_.turn == turn_.get(), self_.Name());
  std::vector<DeadLetter> loose_ends = TakeLooseEnds(self_, *turn_);
  if (turn_->journal != nullptr) turn_->journal->Detach();
  const bool was_run = turn_->kind == TurnKind::kCall || turn_->kind == TurnKind::kPart;
  turn_->tentative = false;
  if (failure == nullptr) {
    failure = KeepChanges();
  } else if (turn_->part != 0) {
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(turn_->part, ActorPart::Next::kRetry)) failure = kj::mv(*e);
  }
  TurnEnd end = TurnEnd::kSucceeded;
  KJ_IF_MAYBE (e, failure)
    end = EndOfFailedTurn(
        *e, {.has_effects = kept_.has_effects(), .may_be_refused = turn_->may_be_refused});
  auto closed = std::move(turn_);
  kept_.turn = nullptr;
  KJ_IF_MAYBE (e, failure) {
    self_.host.log().Debug("turn failed", {{"actor", self_.Name()}, {"error", Words(*e)}});
    DropObject();  // The next turn creates a new object.
    kept_.GoBack(*closed);
  } else if (closed->erases ||
             (closed->deactivates && (closed->kind != TurnKind::kActivate || mailbox_.empty()))) {
    // Deactivate() in OnActivate() is ignored while calls wait. The next object might call it
    // again, and then none of these calls would ever run.
    retirement_.OnAsked();
  }
  // The error of a turn that has failed is reported with all its effects.
  if (failure == nullptr) {
    for (DeadLetter& dead : loose_ends) self_.KeepDeadLetter(std::move(dead));
  }
  if (was_run) kept_.ForgetBegunTurn();
  // A caller in this shard may pass the answer on once the changes of all actors are safe (P6.24).
  const bool local = closed->kind == TurnKind::kCall && kept_.has_local_calls;
  if (kept_.NoteMoved(*closed) || local || kept_.state_changed) kept_.MarkDirty();
  return {std::move(closed), end};
}

// Saves what the turn has changed. Returns the error if that is not possible.
inline kj::Maybe<kj::Exception> Activation::KeepChanges() {
  if (turn_->part != 0) {
    KJ_IF_MAYBE (e, parts_->OnTurnEnd(turn_->part, ActorPart::Next::kGoOn)) return kj::mv(*e);
  }
  if (!turn_->erases) {
    return object_.Save(turn_->state_before ? &*turn_->state_before : nullptr,
                        [this](int64_t growth_bytes) { CheckGrowth(self_, kept_, growth_bytes); });
  }
  // Only an erasure from outside takes the dead letters, which the actor's code cannot see.
  if (turn_->kind == TurnKind::kErase && self_.shard.HasDeadLetters(self_.id))
    self_.shard.channels().EraseDeadLetters(self_.id);
  auto failure = kj::runCatchingExceptions([this] { kept_.Erase(); });
  DropObject();
  if (failure != nullptr) return failure;
  object_.CancelRestart();
  self_.shard.failing_work.ForgetAllOf(self_.id);
  return nullptr;
}

// Cancels the running turn, which then ends as if it had failed with `why`.
void Activation::EndOpenTurn(const kj::Exception& why, Dropped dropped) {
  turn_->dropped = dropped == Dropped::kYes;
  if (turn_->journal != nullptr) turn_->journal->Detach();  // No call that it holds back may leave.
  turn_->running = {};  // Cancels the method while the actor's object still exists.
  EndTurn(kj::cp(why));
}

// Undoes the running turn, and leaves its run as a failover would.
void Activation::RewindTurn() {
  turn_->journal->Detach();
  turn_->running = {};  // Cancels the method while the actor's object still exists.
  replay_.TakeOver(*turn_);
  if (turn_->part != 0) (void)parts_->OnTurnEnd(turn_->part, ActorPart::Next::kRetry);
  auto closed = std::move(turn_);
  kept_.turn = nullptr;
  DropObject();
  kept_.GoBack(*closed);
  DestroyLater(self_.tasks, std::move(closed));
}

// ---- Deadlines

void Activation::KeepLooking() {
  // After Stop(), the shard destroys this activation, and must not get a pointer to it again.
  if (looked_after.state != ListEntry::kDue && !self_.stopped) self_.shard.LookAfter(*this);
}

absl::Time Activation::Look(absl::Time now) {
  Spend(self_.host.clock(), Work::kLook);
  absl::Time deadline = absl::InfiniteFuture();
  if (!idle()) {
    if (now >= mailbox_.first_deadline()) {
      calls_.EndLateCalls(mailbox_, now, [this] {
        const bool runs = turn_ != nullptr || replay_.pending();
        return (runs ? ", running: " + monitor_.Running() : "") + monitor_.WhoHolds();
      });
    }
    deadline = monitor_.AnswerLateClients(now);
    if (parts_ != nullptr && parts_->erases_now()) {
      EndTurnsForErasure(now);
    } else {
      EndOverdueTurns(now);
    }
  }
  if (holder() != nullptr && !self_.shard.phase().held) holder()->Look(now);
  // While the shard moves, queued calls run only if a running turn may be waiting for them. Such a
  // turn may have begun since the last check, so check the mailbox again.
  if (!mailbox_.empty() && self_.shard.phase().moving) RunReady();
  if (self_.stopped) return absl::InfiniteFuture();
  if (replay_.pending()) replay_.Look(now);
  monitor_.Look(now, mailbox_);
  failures_.Look(now);
  // The turns of a timer do not restart the idle timeout.
  const bool runs_timer = kept_.open() && turn_->kind == TurnKind::kTimer;
  const bool has_work = runs_timer ? !mailbox_.empty() : !idle();
  if (self_.used || has_work) self_.active_at = now;
  self_.used = has_work;  // The work may end long after this check.
  NoteUse();
  if (leaving()) ProceedToRetire();
  return std::min(NextLook(now), idle() ? absl::InfiniteFuture() : deadline);
}

// Returns the time at which the shard must next call Look(). An actor that is only waiting (for an
// answer, for processor time, or for its savepoint to end) is not checked on every tick, but at its
// next deadline or when it calls KeepLooking(). This saves work when thousands of actors wait for
// one busy actor.
absl::Time Activation::NextLook(absl::Time now) const {
  if (leaving()) return now;
  const absl::Time next = std::min(
      now + kLookPauseMax, holder() == nullptr ? absl::InfiniteFuture() : holder()->NextLook());
  if (idle()) return tentative() ? next : absl::InfiniteFuture();
  const bool only_waits = running() ? TurnSeen() != absl::InfiniteFuture()
                                    : pace_ == Pace::kPausing || tentative() || replay_.pending();
  if (!only_waits) return now;
  return std::min({next, mailbox_.first_deadline(), monitor_.NextLook(now)});
}

// Ends turns that have run for as long as the turn_limit of the actor's type allows. Otherwise a
// turn that waits for something that never happens would block its actor for ever. Undoing a turn
// with an effect would leave it half done, so that is left to an operator.
void Activation::EndOverdueTurns(absl::Time now) {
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

// Ends all running turns, also those with effects, because an erasure waits for them. Only Look()
// calls this, so none of the actor's code is on the stack.
void Activation::EndTurnsForErasure(absl::Time now) {
  reads_.EndOverdue(now, absl::ZeroDuration(), EndedByErasure);
  if (!self_.stopped && turn_ != nullptr && parts_->erases())
    EndOpenTurn(EndedByErasure(OpenTurn()), Dropped::kYes);
}

// ---- The end of the activation (P6.10)

void Activation::RetireIfIdle(absl::Time now, Timers timers) {
  const bool wakes = timers_.KeepActive() || object_.restart_is_due() ||
                     (self_.supervisor && !self_.supervisor->Forgettable(now));
  const bool held = HasUnfinishedWork() || tentative() || (wakes && timers == Timers::kMayKeepIt);
  if (held || !idle() || leaving()) return;
  NoteUse();
  retirement_.OnIdle();
  ProceedToRetire();
}

void Activation::RetireForMove() {
  if (!self_.type.deactivates || !object_.ready() || retirement_.deactivated() || tentative())
    return;
  retirement_.OnMove();
  ProceedToRetire();
}

void Activation::StayAfterAll() {
  retirement_.CancelMove();
  if (mailbox_.empty()) return;
  // The shard's move to another node was cancelled. Calls have piled up meanwhile, both in this
  // mailbox and in a queue of the shard. Let the shard deliver its queue first, and run the mailbox
  // afterwards. Otherwise new calls that this actor makes could overtake calls in that queue.
  RunReadySoon();
}

// Returns true while a move of the shard must wait for this actor. The move does not wait for the
// end of a savepoint, because the next primary has it, too. Once the shard has
// stopped admitting calls for the move, the move does not wait for queued calls either.
bool Activation::busy() const {
  // A method whose results are held back can only go on at the next primary (P6.8).
  if (holds_results_ || MayBeLeftToReplay()) return false;
  const bool only_tentative = tentative() && turn_ == nullptr;
  const bool only_queued = self_.shard.phase().moving && !running() && !parts_wait();
  return (!idle() && !only_tentative && !only_queued) || retirement_.for_move();
}

bool Activation::MayBeLeftToReplay() const {
  if (kept_.begun == nullptr || kept_.reads > 0) return false;
  return turn_ == nullptr || (kept_.in_run() && self_.Now() - turn_->seen >= kMoveWaitsForRun);
}

// Returns true if the activation must stay although no call waits. An unfit actor stays so that
// `troupe status` goes on reporting it.
bool Activation::HasUnfinishedWork() const {
  return replay_.pending() || kept_.wakes_at_once() || self_.unfit() ||
         (parts_ != nullptr && parts_->busy());
}

void Activation::ProceedToRetire() {
  if (!leaving() || self_.stopped || running() || tentative()) return;
  const Quarantine& quarantine = self_.worker.quarantine();
  const Retirement::Step step =
      retirement_.Next({.has_unfinished_work = HasUnfinishedWork(),
                        .has_next_turn = NextEntry().has_value(),
                        .end_is_quarantined =
                            object_.ready() && quarantine.Holds(self_.Now(), self_.id, place::kEnd),
                        .batch = kept_.batch});
  switch (step) {
    case Retirement::Step::kWait:
      return;
    case Retirement::Step::kAwaitReplicas:
      // EarlierSafe() rejects only if the activation is being stopped. Then nothing is left to do.
      return tasks_.add(kept_.EarlierSafe().then(
          [this, batch = kept_.batch] {
            retirement_.OnSafe(batch);
            RunReady();
          },
          [](kj::Exception&&) {}));
    case Retirement::Step::kDeactivate:
      if (self_.type.deactivates && object_.ready()) return Deactivate();
      break;
    case Retirement::Step::kEnd:
      break;
  }
  // The actor's next activation loads the store, which has only the changes of earlier batches.
  TROUPE_INVARIANT(!kept_.has_changes(), self_.Name(), kept_.batch);
  kept_.AnnounceWake();
  self_.shard.Retire(*this);
}

// Runs OnDeactivate(). If that takes longer than kDeactivateLimit, the activation ends anyway. The
// changes of OnDeactivate() are then lost, because changes are saved only at the end of a turn.
void Activation::Deactivate() {
  tasks_.add(self_.host.timer().afterDelay(ToKj(kDeactivateLimit)).then([this] {
    if (self_.stopped || turn_ == nullptr) return;
    self_.host.log().Warning("OnDeactivate() has not ended in time; its changes are undone",
                             {{"actor", self_.Name()}});
    kept_.AnnounceWake();
    self_.shard.Retire(*this);
  }));
  StartOwn(TurnKind::kDeactivate, kept_.OwnTurnId(),
           [this]() -> kj::Promise<void> { return object_.get()->OnDeactivate(); });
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

void Activation::Stop() {
  self_.stopped = true;
  kept_.Stage();
  origins_.Detach();
  timers_.CancelAll();
  // Destroying a call without an answer makes its caller send the call again. Destroy the calls in
  // order, so that they are sent again in that order.
  while (!mailbox_.empty()) mailbox_.Take(0);
  if (parts_ != nullptr) {
    for (auto& call : parts_->TakeOthers()) call = nullptr;
    for (auto& call : parts_->TakeUrgent()) call = nullptr;
    parts_->OnStop();
  }
  if (turn_) turn_->call = {};
  if (turn_ && turn_->journal) turn_->journal->Detach();
  if (replay_.pending()) replay_.TakeCall();
  reads_.Abandon();
}

// ---- For operators

absl::Status Activation::Unsuspend() {
  if (auto released = failures_.Release(); !released.ok()) return released;
  kept_.AnnounceWake();
  RunReady();
  return absl::OkStatus();
}

absl::Status Activation::RetryRun(Recorded effects) {
  if (monitor_.WhyPaused(self_.Now()).empty())
    return absl::FailedPreconditionError(absl::StrCat("no run of ", self_.Name(), " is paused"));
  if (!replay_.pending()) RewindTurn();
  replay_.Force(effects);
  if (self_.suspended()) (void)failures_.Release();
  monitor_.OnRetry();
  RunReadySoon();
  return absl::OkStatus();
}

absl::Status Activation::EndRun() {
  const auto run = ReportRun(self_.Now());
  if (!run) return absl::FailedPreconditionError(absl::StrCat(self_.Name(), " runs no method"));
  const kj::Exception why =
      Failed(absl::StrCat("an operator has ended ", run->what, "; its own changes are undone",
                          run->effects.empty() ? "" : ", but what it has changed elsewhere stays"),
             ErrorCode::kEnded);
  self_.host.log().Warning("an operator has ended a run",
                           {{"run", run->what}, {"effects", absl::StrJoin(run->effects, "; ")}});
  if (!replay_.pending()) {
    EndOpenTurn(why, Dropped::kYes);
    return absl::OkStatus();
  }
  // The replay has not begun. If a turn runs, it is the OnActivate() that comes before the replay.
  if (turn_ != nullptr) EndOpenTurn(why, Dropped::kYes);
  if (!replay_.pending()) return absl::OkStatus();
  if (kept_.begun->kind == BegunTurn::Kind::kPart && !self_.unfit()) {
    // Only a part that has started the turn again can write the rows that give it up.
    const TableId part = kept_.begun->table;
    if (Parts().Wake(part, kept_.begun->note))
      parts_->OnTurnFailed(part, why, ActorPart::Next::kGoOn);
  }
  replay_.End(why);
  kept_.AnnounceWake();
  RunReadySoon();
  return absl::OkStatus();
}

void Activation::NoteWait(absl::Time now, LongestWait& longest) const {
  const InboundCall* first = mailbox_.FirstCall();
  // Only calls that the worker has measured have a time of arrival.
  if (first == nullptr || first->arrived() == absl::Time()) return;
  if (now - first->arrived() <= longest.time) return;
  longest = {now - first->arrived(), absl::StrCat("with ", mailbox_.size() - 1, " others at ",
                                                  self_.Name(), WhyCallsWait())};
}

std::string Activation::WhyCallsWait() const {
  if (paused()) return ", whose run is paused";
  if (const std::string open = OpenTurn(); !open.empty())
    return absl::StrCat(", which runs ", open);
  if (tentative()) return monitor_.WhoHolds();
  if (pace_ == Pace::kPausing) return ", whose worker has more work than it can do";
  if (waits_for_trial_) return ", which ran just before a crash and is suspected";
  if (self_.supervisor) return ", which has failed and pauses";
  switch (NextStepOf(Facts(), KindOfEntry(NextEntry()))) {
    case NextStep::kAwaitMove:
      return ", whose shard is moving";
    case NextStep::kAwaitRelease:
      return ", which waits for `troupe release`";
    case NextStep::kAwaitNextActivation:
      return ", which is being deactivated";
    default:
      return ", for an unknown reason";
  }
}

}  // namespace troupe
