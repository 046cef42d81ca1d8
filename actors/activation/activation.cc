#include "troupe/actors/activation/activation.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/cut_turn.h"
#include "troupe/actors/activation/ration.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/calls/interception.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

// A call to an actor of the same shard can run on the caller's stack. This is the limit for the
// depth of such nested calls. A deeper call waits for the event loop.
constexpr size_t kLocalDepthMax = 64;

// Returns how many calls may wait at an actor before `call` is refused.
size_t MailboxLimitFor(const InboundCall& call) {
  return IsFromActor(call) ? kMailboxOfActorsMax : kMailboxMax;
}

// Runs the interceptors for a call. Returns false if an interceptor has refused the call. Skips the
// interceptors if the call comes from an earlier activation of the actor, where it has passed them
// already.
bool Intercepted(const ActorSelf& self, InboundCall& call) {
  if (self.type.interceptors->empty() || call.hooked()) return true;
  return Intercept(call, self.type, self.CodeFor(call), self.worker.node());
}

// Returns the error for a call that would never be answered: the actor's running turn waits for
// this call, and the call would have to wait for the end of this turn.
kj::Exception CallCycle(const ActorSelf& self, const InboundCall& call) {
  std::string path;
  for (const auto& link : call.header().chain) {
    absl::StrAppend(&path, self.worker.NameOf(link.actor), " -> ");
  }
  return Failed(absl::StrCat("call cycle: ", path, self.id.ToString(self.type.name),
                             "; the first of them waits for the last. Use Tell(), which does not "
                             "wait, or pass what the callee needs as a parameter"));
}

}  // namespace

Activation::Activation(Host& host, Shard& shard, ActorId id, const ActorType& type)
    : self_{host, shard, std::move(id), type, *this, caller_, tasks_},
      kept_(self_),
      calls_(self_, kept_),
      origins_(self_, kept_),
      timers_(host.timer(), *this),
      context_(self_, kept_, origins_, timers_),
      object_(self_, kept_),
      failures_(self_),
      reads_(self_, kept_, calls_, origins_, object_),
      caller_(self_.worker.router()),
      tasks_(*this) {
  retirement_.active_at = self_.Now();
}

Activation::~Activation() noexcept(false) {
  Stop();
  context_.Close();
  turn_ = nullptr;  // The destructors of a method may still use its turn.
  kept_.turn = nullptr;
}

void Activation::Load(const StoredActor* stored) {
  if (stored == nullptr) return;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { kept_.Load(*stored); })) Parts().SetUnfit(*e);
  if (kept_.agenda != nullptr) Parts().Load();
  if (unfit()) return;  // It only refuses calls.
  if (kept_.begun != nullptr) QueueCutTurn(self_, kept_, mailbox_);
  if (kept_.begun != nullptr || kept_.wakes_at_once()) RunReadySoon();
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
  }
  if (turn_) turn_->call = {};
  reads_.Abandon();
}

// ---- Calls that arrive

bool Activation::Deliver(absl::Time now, kj::Own<InboundCall>& call) {
  if (self_.stopped) return false;
  if (self_.type.options.expire_after) {  // A call that is refused puts off the expiry, too.
    self_.used = true;
    KeepLooking();
  }
  if (unfit() && !MayErase(*call)) {
    call->Finish(
        Overloaded(absl::StrCat("actor ", self_.Name(), " cannot run: ", parts_->unfit())));
    return true;
  }
  if (call->header().local_epoch != 0) kept_.has_local_calls = true;
  if (call->header().interface_id == kActivationInterface) {
    if (IsErase(call->header())) {
      call->method = &self_.type.erase;
      if (!Intercepted(self_, *call)) return true;
    }
    const size_t limit = MailboxLimitFor(*call);
    Parts().Deliver(kj::mv(call), limit, WhyNoRoom());
    NoteArrival();
    return true;
  }
  const Claim* const claim = call->header().claim.get();
  if (call->header().calls_back()) {
    call->Finish(CallCycle(self_, *call));
    return true;
  }
  const bool read_only = self_.IsRead(*call);
  // This comes before the interceptors, because one of them may be what has crashed.
  if (self_.worker.quarantine().Concerns(self_.id)) {
    if (auto refusal = Refusal(*call)) {
      call->Finish(*std::move(refusal));
      return true;
    }
    if (self_.worker.quarantine().Holds(self_.Now(), self_.id, self_.InfoOf(*call).name)) {
      return false;
    }
  }
  if (self_.worker.slice().saturated() && RefusesAsOverload(*call)) return true;
  if (!Intercepted(self_, *call)) return true;
  // Refuse the call only after the interceptors have run, because the error text says how the actor
  // has failed. A caller that an interceptor refuses must not learn that.
  if (self_.suspended()) {
    call->Finish(failures_.SuspendedError());
    return true;
  }
  if (claim != nullptr && Parts().HolderOf(*claim).Refuses(call)) return true;
  const std::string full = read_only ? std::string() : WhyNoRoom();
  if (!full.empty()) {
    call->Finish(Overloaded(absl::StrCat(self_.Describe(*call), ": ", full)));
    return true;
  }
  // What actors do for a call goes on, or a caller could make a method fail halfway.
  if (!read_only && !call->header().metadata.empty() && !IsFromActor(*call)) {
    if (auto why = WhyOverRation(self_, call->header().metadata)) {
      call->Finish(*std::move(why));
      return true;
    }
  }
  const size_t waiting = IsFromActor(*call) ? mailbox_.size() : mailbox_.calls_of_clients();
  if (waiting >= MailboxLimitFor(*call) && !kept_.IsOfSavepoint(*call)) {
    call->Finish(Overloaded(absl::StrCat("the mailbox of ", self_.Name(), " is full (", waiting,
                                         " calls wait; running: ", Running(), WhoHolds(),
                                         "); call again later")));
    return true;
  }
  if (!self_.shard.moving() && MayRunAtOnce(now, read_only)) {
    RunAtOnce(now, [&] { RunCall(kj::mv(call)); });
  } else {
    mailbox_.Put(kj::mv(call));
    NoteArrival();
  }
  return true;
}

bool Activation::RefusesAsOverload(InboundCall& call) {
  const CallHeader& header = call.header();
  if (IsFromActor(call) || header.claim != nullptr) return false;
  // The waiting actors take turns. To wait for one actor alone is no overload.
  TurnSlice& slice = self_.worker.slice();
  const bool waits = pace_ == Pace::kPausing && slice.waiting() > 0;
  const size_t turns = waits ? (slice.waiting() - 1) * (mailbox_.size() + 1) : slice.waiting();
  const absl::Time now = self_.Now();
  const absl::Duration left =
      header.patience == wire::Patience::FAIL_FAST ? absl::ZeroDuration() : call.deadline() - now;
  const auto patience = left - std::min(left / 2, absl::Milliseconds(500));  // It has to run, too.
  const auto away = slice.overload().Judge(now, call, turns, patience);
  if (!away) return false;
  const int64_t ms = absl::ToInt64Milliseconds(*away) + 1;
  std::string why = absl::StrCat(self_.Describe(call), " did not run: node ", self_.worker.node(),
                                 " has more work than it can do; call again in ", ms, " ms");
  // A refusal would say that no earlier sending has had an effect.
  const bool comes_back = *away < patience || header.patience == wire::Patience::MAY_HAVE_RUN;
  comes_back ? call.Finish(Moved{0, std::move(why), absl::Milliseconds(ms)})
             : call.Finish(Overloaded(why, ErrorCode::kBusy));
  return true;
}

void Activation::NoteArrival() {
  self_.used = true;
  if (retirement_.why == Retirement::Why::kIdle && !retirement_.deactivated) {
    retirement_.why = Retirement::Why::kNone;
  }
  KeepLooking();
  RunReady();
}

void Activation::DeliverAskState(kj::Own<InboundCall> call) {
  const auto& state = tentative() ? kept_.savepoint->state : kept_.state;
  Payload out = state->empty() ? EmptyResults() : Payload::Own(CopyWords(*state));
  // Send the answer only when all in-sync copies have this state. Otherwise a failover could undo
  // changes that the caller has already seen.
  calls_.FinishWhenSafe(kj::mv(call), std::move(out));
  KeepLooking();
}

bool Activation::Waits(const ChainLink& link) {
  return turn_ != nullptr && kept_.Frame().chain.back().turn == link.turn;
}

void Activation::KeepLooking() {
  // After Stop(), the shard destroys this activation, and must not get a pointer to it again.
  if (looked_after.state != ListEntry::kDue && !self_.stopped) self_.shard.LookAfter(*this);
}

// ---- What runs next

bool Activation::HasWork() const {
  if (parts_ != nullptr && parts_->has_urgent()) return true;
  if (tentative()) return NextEntry().has_value();
  return object_.restarts_due > 0 || (NextEntry().has_value() && !Leaving());
}

// Returns the index of the mailbox entry that may run next. While the actor has a savepoint,
// only calls with its claim may run.
std::optional<size_t> Activation::NextEntry() const {
  if (tentative()) {
    if (!mailbox_.HasClaim(kept_.savepoint->claim)) return std::nullopt;
    return mailbox_.Find([this](const InboundCall& call) { return kept_.IsOfSavepoint(call); });
  }
  if (mailbox_.empty()) return std::nullopt;
  if (!HoldsBackForMove()) return 0;
  // The shard is moving to another node, so queued calls normally wait. But if a running method may
  // be waiting for one of them, run the first queued call that comes from an actor. It overtakes
  // only calls from clients, so each caller's calls stay in order (P6.9).
  return self_.shard.TurnsNeed(mailbox_) ? mailbox_.Find(IsFromActor) : std::nullopt;
}

// Returns true if the calls in the mailbox must not run on this node, because the shard is moving
// to another primary (P3.14). A turn that a failover has interrupted still runs here, because it
// must run before all other turns of the actor.
bool Activation::HoldsBackForMove() const { return self_.shard.moving() && !kept_.begins_anew; }

void Activation::BetweenTurns() {
  if (parts_ == nullptr || self_.stopped) return;
  const bool was_tentative = tentative();
  parts_->BetweenTurns();
  if (was_tentative && !tentative()) return BetweenTurns();  // Some work has waited for this.
  if (kept_.wakes_at_once()) parts_->PutDueWakes(self_.worker.WallNow());
}

void Activation::RunReadySoon() {
  tasks_.add(kj::evalLater([this] {
    if (!self_.stopped) RunReady();
  }));
}

void Activation::RunReady() {
  if (looked_after.state == ListEntry::kPaused) KeepLooking();  // The next turn has new deadlines.
  if (self_.mutations.reads_inside_turns) ReadInsideTurn();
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
    if (self_.stopped || !HasWork()) break;
    // An urgent call does not wait for a slice: it runs no method, and lets others go on.
    if (parts_ != nullptr && parts_->has_urgent() && !TooDeep()) {
      parts_->RunUrgent();
      continue;
    }
    if (before == Pace::kPausing || PauseAtEndOfSlice(turns, first_turn)) return false;
    if (turns == 0) first_turn = self_.worker.slice().asked();
    self_.worker.OnTurn(self_.shard.shard_id(), self_.id);
    if (kept_.reads > 0 && !object_.ready) return false;
    if (Quarantined()) return false;
    if (PauseForMemory()) return false;
    if (!object_.ready) {
      if (!Ready()) return false;
      continue;
    }
    object_.restarts_due = 0;
    if (kept_.begins_anew && !CutTurnIsNext(kept_, mailbox_)) StopWaitingForCutTurn(self_, kept_);
    const bool anew = kept_.begins_anew;
    if (auto next = NextEntry()) {
      const InboundCall* call = mailbox_.at(*next).call.get();
      const bool read_only = call != nullptr && self_.IsRead(*call);
      if (read_only ? kept_.reads >= kReadersMax : kept_.reads > 0) return false;
      self_.worker.slice().OnTurn();  // Loading the actor counts as a part of a turn.
      RunEntry(*next);
      if (anew) StopWaitingForCutTurn(self_, kept_);
    }
  }
  return true;
}

void Activation::RunEntry(size_t index) {
  auto entry = mailbox_.Take(index);
  if (entry.call.get() != nullptr) return RunCall(kj::mv(entry.call));
  if (entry.timer.get() != nullptr) return StartTimerTurn(kj::mv(entry.timer));
  WakePart(entry.part);
}

void Activation::RunCall(kj::Own<InboundCall> call) {
  // The call may have waited since before the bug was known, or be one that a failover has cut
  // short.
  if (auto refusal = Refusal(*call)) return call->Finish(*std::move(refusal));
  if (calls_.WaitedInVain(*call, self_.worker.slice().asked())) return;
  if (self_.IsRead(*call)) {
    reads_.Start(kj::mv(call));
  } else if (const Claim* claim = call->header().claim.get();
             claim == nullptr || !Parts().HolderOf(*claim).Refuses(call)) {
    StartMutating(kj::mv(call));
  }
}

// Breaks rule P6.9 on purpose: runs $readOnly calls while a turn is running that may change the
// actor. Used only in tests, to check that they detect the broken rule.
void Activation::ReadInsideTurn() {
  while (turn_ != nullptr && object_.ready && mailbox_.FirstCall() != nullptr &&
         self_.IsRead(*mailbox_.FirstCall())) {
    auto entry = mailbox_.Take(0);
    reads_.Start(kj::mv(entry.call));
  }
}

// Returns true if so many actors have called each other directly that the stack must unwind first.
bool Activation::TooDeep() const {
  return UserCode::Slot::OfThisThread().depth() >= kLocalDepthMax;
}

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

// ---- Names of turns, for logs and errors

std::string Activation::Running() const {
  if (!kept_.open()) return "nothing";
  switch (turn_->kind) {
    case TurnKind::kActivate:
      return "its OnActivate";
    case TurnKind::kDeactivate:
      return "its OnDeactivate";
    case TurnKind::kTimer:
      return "a timer of its own";
    case TurnKind::kPart:
      return absl::StrCat(NamesOf(turn_->part).turn, " of its own");
    case TurnKind::kErase:
    case TurnKind::kCall:
      break;
  }
  return turn_->call.get() != nullptr ? self_.Describe(*turn_->call) : "nothing";
}

std::string Activation::WhoHolds() const { return holder() != nullptr ? holder()->WhoHolds() : ""; }

std::string Activation::OpenTurn() const {
  if (turn_ == nullptr) return reads_.Oldest();
  const bool of_a_call = turn_->call.get() != nullptr;
  return of_a_call ? self_.Describe(*turn_->call) : absl::StrCat(Running(), " of ", self_.Name());
}

void Activation::NoteWait(absl::Time now, LongestWait& longest) const {
  const InboundCall* first = mailbox_.FirstCall();
  // Only calls that the worker has measured know their arrival.
  if (first == nullptr || first->arrived() == absl::Time()) return;
  if (now - first->arrived() <= longest.time) return;
  const std::string open = OpenTurn();
  const std::string why = !open.empty()             ? absl::StrCat(", which runs ", open)
                          : tentative()             ? WhoHolds()
                          : pace_ == Pace::kPausing ? ", whose worker has more work than it can do"
                          : self_.supervisor        ? ", which has failed and pauses"
                                                    : ", for an unknown reason";
  longest = {now - first->arrived(),
             absl::StrCat("with ", mailbox_.size() - 1, " others at ", self_.Name(), why)};
}

}  // namespace troupe
