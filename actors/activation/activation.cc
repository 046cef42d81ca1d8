#include "troupe/actors/activation/activation.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/storage_quota.h"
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
  // Its caller cannot give up, and would wait where no search for cycles finds it.
  const CallChain& chain = call.header().chain;
  if (!chain.empty() && (chain.back().has_effects || call.deadline() == absl::InfiniteFuture()))
    return SIZE_MAX;
  return IsFromActor(call) ? kMailboxOfActorsMax : kMailboxMax;
}

// Runs the interceptors for a call. Returns false if an interceptor has refused the call. Skips the
// interceptors if the call comes from an earlier activation of the actor, where it has passed them
// already.
bool Intercepted(const ActorSelf& self, InboundCall& call) {
  if (self.type.interceptors->empty() || call.hooked()) return true;
  return Intercept(call, self.type, self.CodeFor(call), self.worker.node());
}

// Returns the error if a turn of this actor waits for the call, which would have to wait for the
// end of that turn. A read may run beside the read that waits for it.
std::optional<kj::Exception> WhyCycle(const ActorSelf& self, const InboundCall& call) {
  const CallChain& chain = call.header().chain;
  const auto own = std::ranges::find(chain, self.id, &ChainLink::actor);
  if (own == chain.end() || (own->turn == 0 && self.IsRead(call))) return std::nullopt;
  std::string path;
  for (const auto& link : chain) absl::StrAppend(&path, self.worker.NameOf(link.actor), " -> ");
  return CallCycle(path + self.Name());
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
  if (kept_.begun != nullptr) FindCutTurn();
  if (unfit()) return;  // It only refuses calls.
  if (cut_ != nullptr || kept_.wakes_at_once()) RunReadySoon();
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
  if (turn_ && turn_->journal) turn_->journal->Detach();
  if (cut_) cut_->call = {};
  reads_.Abandon();
}

// ---- Calls that arrive

bool Activation::Deliver(absl::Time now, kj::Own<InboundCall>& call) {
  if (self_.stopped) return false;
  if (self_.type.options.expire_after) {  // A call that is refused puts off the expiry, too.
    self_.used = true;
    KeepLooking();
  }
  if (call->header().local_epoch != 0) kept_.has_local_calls = true;
  const auto refuse = [&call](kj::Exception why) {
    call->Finish(kj::mv(why));
    return true;
  };

  // ---- Calls that begin no new turn
  if (cut_ != nullptr && IsOfCutTurn(*call)) {
    cut_->call = kj::mv(call);
    return true;
  }
  if (unfit() && !MayErase(*call))
    return refuse(
        Overloaded(absl::StrCat("actor ", self_.Name(), " cannot run: ", parts_->unfit())));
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

  // ---- Refusals that come before the interceptors, one of which may be what has crashed
  if (auto why = WhyCycle(self_, *call)) return refuse(*std::move(why));
  if (self_.worker.quarantine().Concerns(self_.id)) {
    if (auto why = Refusal(*call)) return refuse(*std::move(why));
    if (self_.worker.quarantine().Holds(self_.Now(), self_.id, self_.InfoOf(*call).name)) {
      return false;
    }
  }
  if (self_.worker.slice().saturated() && RefusesAsOverload(*call)) return true;
  if (!Intercepted(self_, *call)) return true;

  // ---- Refusals that say something about the actor, which a forbidden caller must not learn
  if (self_.suspended()) {
    if (!self_.supervisor->awaits_newer_program()) return refuse(failures_.SuspendedError());
    call->Finish(failures_.SentBack());
    return true;
  }
  if (call->header().claim != nullptr && Parts().RefusesClaim(call)) return true;
  if (auto why = WhyNotAdmitted(*call)) return refuse(*std::move(why));

  if (!self_.shard.moving() && MayRunAtOnce(now, self_.IsRead(*call))) {
    RunAtOnce(now, [&] { RunCall(kj::mv(call)); });
  } else {
    mailbox_.Put(kj::mv(call));
    NoteArrival();
  }
  return true;
}

// Returns the refusal if there is no room for the call: on disk, in memory, or in the mailbox.
std::optional<kj::Exception> Activation::WhyNotAdmitted(const InboundCall& call) const {
  const bool from_actor = IsFromActor(call);
  if (!self_.IsRead(call)) {
    if (const std::string full = WhyNoRoom(); !full.empty())
      return Overloaded(absl::StrCat(self_.Describe(call), ": ", full));
    // What actors do for a call goes on, or a caller could make a method wait halfway.
    if (!from_actor && !call.header().metadata.empty()) {
      if (auto why = WhyOverStorageQuota(self_, call.header().metadata)) return why;
    }
  }
  const size_t waiting = from_actor ? mailbox_.size() : mailbox_.calls_of_clients();
  if (waiting < MailboxLimitFor(call) || kept_.IsOfSavepoint(call)) return std::nullopt;
  return Overloaded(absl::StrCat("the mailbox of ", self_.Name(), " is full (", waiting,
                                 " calls wait; running: ", Running(), WhoHolds(),
                                 "); call again later"));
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
  // Send the answer only when all in-sync replicas have this state. Otherwise a failover could undo
  // changes that the caller has already seen.
  calls_.FinishWhenSafe(kj::mv(call), std::move(out));
  KeepLooking();
}

bool Activation::Waits(const ChainLink& link) { return LinkOfTurn() == link.turn; }

void Activation::KeepLooking() {
  // After Stop(), the shard destroys this activation, and must not get a pointer to it again.
  if (looked_after.state != ListEntry::kDue && !self_.stopped) self_.shard.LookAfter(*this);
}

// ---- What runs next

bool Activation::HasWork() const {
  if (parts_ != nullptr && parts_->has_urgent()) return true;
  if (cut_ != nullptr) return !unfit();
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
  if (!self_.shard.moving()) return 0;
  // The shard is moving to another node, so queued calls normally wait. But if a running method may
  // be waiting for one of them, run the first queued call that comes from an actor. It overtakes
  // only calls from clients, so each caller's calls stay in order (P6.9).
  return self_.shard.TurnsNeed(mailbox_) ? mailbox_.Find(IsFromActor) : std::nullopt;
}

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
    if (Quarantined() || WaitsForTrial()) return false;
    if (PauseForMemory()) return false;
    if (!object_.ready) {
      if (!Ready()) return false;
      continue;
    }
    object_.restarts_due = 0;
    if (cut_ != nullptr) {
      if (!StartCutTurn()) return false;
    } else if (auto next = NextEntry()) {
      const InboundCall* call = mailbox_.at(*next).call.get();
      const bool read_only = call != nullptr && self_.IsRead(*call);
      if (read_only ? kept_.reads >= kReadersMax : kept_.reads > 0) return false;
      self_.worker.slice().OnTurn();  // Loading the actor counts as a part of a turn.
      RunEntry(*next);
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
  // The call may have waited since before the bug was known.
  if (auto refusal = Refusal(*call)) return call->Finish(*std::move(refusal));
  if (calls_.WaitedInVain(*call, self_.worker.slice().asked())) return;
  if (self_.IsRead(*call)) {
    reads_.Start(kj::mv(call));
  } else if (call->header().claim == nullptr || !Parts().RefusesClaim(call)) {
    StartMutating(kj::mv(call));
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
  if (!kept_.open()) return cut_ != nullptr ? NameOfRun() : "nothing";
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

std::string Activation::WhoHolds() const {
  return paused()              ? ", which is paused: see `troupe runs`"
         : holder() != nullptr ? holder()->WhoHolds()
                               : "";
}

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
  const std::string why = paused()                  ? ", whose run is paused"
                          : !open.empty()           ? absl::StrCat(", which runs ", open)
                          : tentative()             ? WhoHolds()
                          : pace_ == Pace::kPausing ? ", whose worker has more work than it can do"
                          : waits_for_trial_ ? ", which ran just before a crash and is suspected"
                          : self_.supervisor ? ", which has failed and pauses"
                                             : ", for an unknown reason";
  longest = {now - first->arrived(),
             absl::StrCat("with ", mailbox_.size() - 1, " others at ", self_.Name(), why)};
}

}  // namespace troupe
