// TransactionLock: lets an actor take part in transactions. The first call of a transaction locks
// the actor, which takes a savepoint. When the transaction is committed, the lock ends and the
// changes of its calls are kept. When it is aborted, they are undone (docs/protocol.md P6.15).
//
// The outcome of a transaction arrives as a call, which runs between turns. If the actor is the
// decider of a transaction, this part also takes its commit, and the questions of the participants.
#include <algorithm>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/shard/call_rights.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/invariant.h"
#include "troupe/transactions/protocol/calling_actor.h"
#include "troupe/transactions/protocol/lock_allowance.h"
#include "troupe/transactions/protocol/run_checks.h"
#include "troupe/transactions/protocol/transaction_message.h"
#include "troupe/transactions/protocol/transaction_mutations.h"
#include "troupe/transactions/transaction.capnp.h"

namespace troupe {
namespace {

// A lock has at least so long on a new primary, whose clock may differ.
constexpr absl::Duration kLeftAfterFailover = absl::Seconds(2);
constexpr size_t kWaitingOfOwnerMax = 256;  // Calls of one client. A quarter of the mailbox.
// Half as many as a shard hands over of one caller's letters. The holder's may be behind them.
constexpr size_t kWaitingLettersMax = 128;
// How often a lock looks whether its caller has failed over. Most locks end before the first look.
constexpr absl::Duration kLookAtCallerEvery = absl::Milliseconds(100);
// A question is only lost with the state of the asked shard.
constexpr Backoff kAskLimit{absl::Seconds(5), absl::Minutes(1)};

std::string Short(const Id128& id) { return id.ToString().substr(0, 8); }

absl::Time LatestEndOf(const Claim& claim) {
  return static_cast<const TransactionClaim&>(claim).arrived + kLockLimitMax;
}

bool IsOfOwner(const InboundCall* call, uint64_t owner) {
  return call != nullptr && call->header().claim != nullptr &&
         StampOf(*call->header().claim).owner == owner;
}

bool IsCallOf(const InboundCall& call, const ActorId& actor) {
  const auto* by = std::get_if<ActorCall>(&call.header().id);
  return by != nullptr && by->caller == actor;
}

class TransactionLock final : public TransactionPart {
 public:
  explicit TransactionLock(ActorParts& actor);

 private:
  bool Refuses(kj::Own<InboundCall>& call) override;
  void OnTurn(const Claim& claim) override;
  Payload Wrap(const CallOutcome& outcome) override;
  void RefuseWithoutObject(kj::Own<InboundCall> call) override;
  void Look(absl::Time now) override;
  absl::Time NextLook() const override;
  void EndSoon() override {
    until_ = self_.Now();
    self_.turns.KeepLooking();
  }
  std::string WhoHolds() const override;
  kj::Exception Forbid(std::string_view called) const override;
  kj::Exception ForbidCall(const ActorId& callee) const override;
  Payload Handle(InboundCall& call) override;

  bool locked() const { return lock_ != nullptr; }
  bool asking() const { return patience_ > absl::ZeroDuration(); }
  bool decides() const { return lock_->decider == self_.id; }
  bool gives_way() const { return gives_way_at_ != absl::InfiniteFuture(); }
  bool OthersWait() const { return CountWaiting(lock_->owner) < mailbox_.size(); }
  bool IsDue(absl::Time now) const {
    if (now >= until_) return true;
    return !asking() && (HasLostItsCaller(*lock_) || (now >= gives_way_at_ && OthersWait()));
  }
  bool HasLostItsCaller(const TransactionStamp& run) const;
  size_t CountWaiting(uint64_t owner) const;
  LockVerdict JudgeByAge(const CallHeader& call) const;
  LockVerdict VerdictOn(const CallHeader& call) const;
  std::optional<kj::Exception> WhyNotItsDecider(const CallHeader& call) const;
  bool AnswersWithinTurn(kj::Own<InboundCall>& call);
  void Begin(ActorLock lock);
  Payload Perform(const InboundCall& call);
  CommitReply Commit(const InboundCall& call);
  void Release(const InboundCall& call, const LockName& name);
  // Answers the waiting calls that match with `gone`.
  void SendAway(absl::FunctionRef<bool(const TransactionStamp&)> matches, const std::string& why);
  void Hear(const ActorCall& letter, uint16_t method, const LockName& name);
  void CheckLock() const;
  void CheckEndOfLock() const;
  void LetOthersPass();
  void Keep();
  void RollBack(std::string_view why);
  void EndOverdue(std::string_view why);
  void AskDecider();

  ActorParts& actor_;
  ActorSelf& self_ = actor_.self;
  KeptState& kept_ = actor_.kept;
  CallAnswers& calls_ = actor_.calls;
  Mailbox& mailbox_ = actor_.mailbox;
  std::shared_ptr<const ActorLock> lock_;  // Null if the actor is not locked.
  absl::Time since_;
  absl::Time until_;  // When the lock reaches its time limit, or when to ask for the outcome again.
  absl::Duration patience_;  // How long the open question may take. Zero if none is open.
  absl::Time gives_way_at_;  // From then on, the lock is overdue if others wait.
  LockAllowance allowance_;
  bool has_failed_call_ = false;  // A call under this lock has failed on this primary.
};

// Takes over a lock that the previous primary had.
TransactionLock::TransactionLock(ActorParts& actor) : actor_(actor) {
  const Savepoint* savepoint = kept_.savepoint.get();
  if (savepoint == nullptr || savepoint->holder != Transactions::kTable) return;
  const MessageIn<wire::LockNote> note(savepoint->note);
  const auto limit = std::min(absl::Milliseconds(note->getLimitMs()), kLockLimitMax);
  const auto left = absl::FromUnixMillis(note->getTakenMs()) + limit - actor.WallNow();
  Begin({savepoint->claim, note->getAge(), std::min(limit, std::max(left, kLeftAfterFailover)),
         DecodeActor(note->getDecider()), Grant{note->getLineage(), savepoint->turn},
         note->getOwner(), false, ShardEpoch{note->getCallerShard(), note->getCallerEpoch()}});
}

void TransactionLock::Begin(ActorLock lock) {
  since_ = self_.Now();
  until_ = since_ + lock.limit;
  const bool distrusted = lock.owner != 0 && self_.worker.registry().judges_callers();
  gives_way_at_ = distrusted ? since_ + allowance_.Of(lock.owner, since_) : absl::InfiniteFuture();
  patience_ = absl::ZeroDuration();
  has_failed_call_ = false;
  lock_ = std::make_shared<const ActorLock>(std::move(lock));
}

kj::Exception TransactionLock::Forbid(std::string_view called) const {
  return Failed(absl::StrCat("actor ", self_.Name(), " called ", std::string(called),
                             " in a call that is part of a transaction, which may still be undone: "
                             "do this in a method that is called outside of transactions"));
}

kj::Exception TransactionLock::ForbidCall(const ActorId& callee) const {
  return Failed(absl::StrCat("actor ", self_.Name(), " called ", self_.worker.NameOf(callee),
                             " in a call that is part of a transaction: call it in the "
                             "transaction's body, or by Tell(), which is sent when the transaction "
                             "commits"));
}

std::string TransactionLock::WhoHolds() const {
  if (!locked()) return "";
  return absl::StrCat(
      "; transaction ", Short(lock_->id), " has held it for ",
      absl::FormatDuration(absl::Trunc(self_.Now() - since_, absl::Milliseconds(1))));
}

// ---- Calls

size_t TransactionLock::CountWaiting(uint64_t owner) const {
  size_t count = 0;
  for (size_t i = 0; i < mailbox_.size(); ++i) count += IsOfOwner(mailbox_.at(i).call.get(), owner);
  return count;
}

bool TransactionLock::HasLostItsCaller(const TransactionStamp& run) const {
  const auto& shards = self_.worker.map().shards;
  return run.caller.epoch != 0 && run.caller.shard < shards.size() &&
         shards[run.caller.shard].epoch > run.caller.epoch && !Mutated(kRunOutlivesExecution);
}

LockVerdict TransactionLock::JudgeByAge(const CallHeader& call) const {
  auto stamp = StampOf(*call.claim);
  if (IsLetter(call.id) && mailbox_.size() >= kWaitingLettersMax) stamp.is_first_call = false;
  return Judge(lock_.get(), stamp);
}

// Wait-die, and the bounds that keep a client from abusing it.
LockVerdict TransactionLock::VerdictOn(const CallHeader& call) const {
  using enum LockVerdict;
  const Claim& claim = *call.claim;
  const TransactionStamp& stamp = StampOf(claim);
  LockVerdict verdict = JudgeByAge(call);
  const absl::Time now = self_.Now();
  if (now >= LatestEndOf(claim) || HasLostItsCaller(stamp)) return kGone;
  if (verdict == kRuns && (asking() || IsDue(now))) return kGone;
  // The holder's age may be a lie. Its lock gives way, which also ends a deadlock.
  if (verdict == kConflict && gives_way() && stamp.owner != lock_->owner &&
      absl::Nanoseconds(stamp.age) < -LockAllowance::kFree)
    verdict = kWaits;
  if (stamp.owner == 0 || (verdict != kWaits && verdict != kRuns)) return verdict;
  const size_t room = kWaitingOfOwnerMax + (verdict == kRuns ? kTransactionCallsMax : 0);
  return mailbox_.size() >= room && CountWaiting(stamp.owner) >= room ? kConflict : verdict;
}

// A client may name only a decider at which it may also commit.
std::optional<kj::Exception> TransactionLock::WhyNotItsDecider(const CallHeader& call) const {
  const Claim& claim = *call.claim;
  const TransactionStamp& stamp = StampOf(claim);
  const Registry& registry = self_.worker.registry();
  if (stamp.owner == 0 || !registry.judges_callers() || stamp.decider == self_.id)
    return std::nullopt;
  CallHeader commit{stamp.decider, kActivationInterface, kCommitMethod};
  commit.by_actor = call.by_actor;
  commit.metadata = static_cast<const TransactionClaim&>(claim).caller;
  return CallRights(registry).Admit(commit, self_.worker.map());
}

// Refuses a call if its transaction may neither run nor wait at this actor.
bool TransactionLock::Refuses(kj::Own<InboundCall>& call) {
  if (call->header().claim == nullptr) return AnswersWithinTurn(call);
  if (auto why = WhyNotItsDecider(call->header())) {
    call->Finish(*std::move(why));
    return true;
  }
  const auto verdict = VerdictOn(call->header());
  TransactedAnswer answer;
  if (verdict == LockVerdict::kConflict) {
    answer.body =
        TransactedAnswer::Conflict{absl::StrCat("it waits for ", self_.Name(), WhoHolds())};
  } else if (verdict == LockVerdict::kGone) {
    answer.body = TransactedAnswer::Gone{absl::StrCat("its lock on ", self_.Name(), " has ended")};
  } else {
    return false;
  }
  calls_.Answer(kj::mv(call), Encode(answer));
  return true;
}

void TransactionLock::CheckLock() const {
  // A lock stands for the savepoint of its own transaction. Otherwise, the transaction's decision
  // would keep or undo the changes of another one.
  TROUPE_INVARIANT(locked() && kept_.savepoint != nullptr && kept_.savepoint->claim == lock_->id,
                   self_.Name(), locked());
}

void TransactionLock::OnTurn(const Claim& claim) {
  if (locked()) return CheckLock();
  ActorLock lock = StampOf(claim);
  lock.grant = {self_.shard.commits.lineage(), kept_.turn->number};
  lock.limit = std::clamp(LatestEndOf(claim) - self_.Now(), absl::ZeroDuration(), lock.limit);
  MessageOut<wire::LockNote> note;
  note->setOwner(lock.owner);
  note->setTakenMs(absl::ToUnixMillis(actor_.WallNow()));
  note->setAge(lock.age);
  note->setLimitMs(static_cast<uint32_t>(absl::ToInt64Milliseconds(lock.limit)));
  EncodeActor(lock.decider, note->initDecider());
  note->setCallerShard(lock.caller.shard);
  note->setCallerEpoch(lock.caller.epoch);
  note->setLineage(lock.grant.lineage);
  actor_.TakeSavepoint(claim, note.ToBytes());
  Begin(std::move(lock));
  if (!mailbox_.HasClaim()) return;
  // This transaction now holds the lock. To prevent deadlock, refuse the queued calls of younger
  // transactions instead of letting them wait. One of them may hold the lock of another actor that
  // this transaction needs later.
  auto waiting = mailbox_.TakeCalls([this](const InboundCall& call) {
    return call.header().claim != nullptr && JudgeByAge(call.header()) == LockVerdict::kConflict;
  });
  for (auto& call : waiting) {
    if (!Refuses(call)) mailbox_.Put(kj::mv(call));
  }
}

// Returns the answer to a call of the transaction. The answer is also this actor's vote to commit.
// So the answer is sent only when all in-sync replicas have the tentative state and the lock.
Payload TransactionLock::Wrap(const CallOutcome& outcome) {
  has_failed_call_ |= outcome.error() != nullptr;
  TransactedAnswer::Done done{lock_->grant, Payload()};
  if (const auto* results = outcome.results()) {
    done.outcome.emplace<Payload>(*results);
  } else {
    done.outcome.emplace<kj::Exception>(kj::cp(*outcome.error()));
  }
  return Encode(TransactedAnswer{std::move(done)});
}

// If a failover or a move has ended the object, the body runs again. If a failed call has, it would
// only fail again.
void TransactionLock::RefuseWithoutObject(kj::Own<InboundCall> call) {
  if (!has_failed_call_) {
    const TransactedAnswer gone{
        TransactedAnswer::Gone{absl::StrCat(self_.Name(), " has moved to another node")}};
    return calls_.Answer(kj::mv(call), Encode(gone));
  }
  kj::Exception why = Failed(absl::StrCat(
      self_.Describe(*call),
      " cannot run: this transaction has changed the actor, and a later call has failed, so the "
      "actor needs a new object, whose OnActivate() must not see those changes: make the call that "
      "may fail first"));
  calls_.Answer(kj::mv(call), Wrap(kj::mv(why)));
}

// ---- The outcome of a transaction

Payload TransactionLock::Handle(InboundCall& call) {
  Payload results;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { results = Perform(call); })) {
    Throw(Failed(absl::StrCat("the outcome of a transaction could not be read: ", Words(*e))));
  }
  return results;
}

Payload TransactionLock::Perform(const InboundCall& call) {
  const auto method = call.header().method_id;
  if (method == kCommitMethod) return Encode(Commit(call));
  const LockName name = DecodeLockName(call.params());
  if (method == kReleaseMethod) {
    Release(call, {BoundRunId(name.id, call.header()), {}});
  } else if (IsLetter(call.header().id)) {
    Hear(std::get<ActorCall>(call.header().id), method, name);
  }
  return EmptyResults();
}

// Commits the transaction, unless this actor has given it up. The decision to commit, and the
// messages that tell the other participants, are replicated as one change.
CommitReply TransactionLock::Commit(const InboundCall& call) {
  auto request = DecodeCommitRequest(call.params());
  request.id = BoundRunId(request.id, call.header());
  const bool is_own = IsCallOf(call, self_.id);
  if (is_own) {
    if (undecided_runs.erase(request.id) == 0) return {false, "one of its locks was overdue"};
  } else if (!locked() || lock_->id != request.id || lock_->grant != request.grant) {
    return {false, absl::StrCat("its lock on ", self_.Name(), " has ended", WhoHolds())};
  } else if (!decides()) {
    return {false, absl::StrCat(self_.Name(), " is not its first participant")};
  }
  for (const auto& other : request.others) {
    std::string why = WhyNoParticipant(other.actor, self_.worker.map());
    if (!why.empty() && !Mutated(kParticipantsBelieved)) return {false, std::move(why)};
  }
  for (const auto& other : request.others)
    TellAboutLock(actor_, other.actor, kFinishMethod, {request.id, other.grant});
  if (!is_own) Keep();
  return {true, ""};
}

// Called when the client or actor that began a transaction gives up a run. An actor that is not the
// decider may do so while its commit is under way, so then only the decider knows the outcome.
void TransactionLock::Release(const InboundCall& call, const LockName& name) {
  if (locked() && lock_->id == name.id) {
    const bool by_actor = std::holds_alternative<ActorCall>(call.header().id);
    if (!by_actor || decides() || IsCallOf(call, lock_->decider)) {
      RollBack("it was given up");
    } else if (!asking()) {
      AskDecider();
    }
  }
  if (!mailbox_.HasClaim(name.id)) return;
  SendAway([&name](const TransactionStamp& call) { return call.id == name.id; },
           absl::StrCat("it was given up at ", self_.Name()));
}

void TransactionLock::SendAway(absl::FunctionRef<bool(const TransactionStamp&)> matches,
                               const std::string& why) {
  auto waiting = mailbox_.TakeCalls([matches](const InboundCall& call) {
    return call.header().claim != nullptr && matches(StampOf(*call.header().claim));
  });
  for (auto& call : waiting)
    calls_.Answer(kj::mv(call), Encode(TransactedAnswer{TransactedAnswer::Gone{why}}));
}

// Takes a letter of a participant or decider. All of them are urgent, so they stay in their order.
void TransactionLock::Hear(const ActorCall& letter, uint16_t method, const LockName& name) {
  const bool same = locked() && lock_->id == name.id;
  if (method == kAskMethod && !letter.returned) {
    if (same && decides() && !Mutated(kOverTooSoon)) EndOverdue("another lock was overdue");
    if (!Mutated(kOverTooSoon)) undecided_runs.erase(name.id);
    return TellAboutLock(actor_, letter.caller, kOverMethod, name);
  }
  if (!same || letter.caller != lock_->decider || name.grant != lock_->grant) return;
  if (method == kFinishMethod) return Keep();
  // An actor that cannot even be asked has neither a lock nor a commit to tell.
  EndOverdue("its decider says that it was aborted");
}

// Takes an actor's call about a run that has no lock here. The running turn cannot change the
// answer, and may be waiting for the sender. A commit has posted its Finish before. The other
// letters count, because an Ask may be behind them.
bool TransactionLock::AnswersWithinTurn(kj::Own<InboundCall>& call) {
  const CallHeader& header = call->header();
  if (!std::holds_alternative<ActorCall>(header.id)) return false;
  Id128 run;
  const auto unreadable = kj::runCatchingExceptions([&] {
    run = header.method_id == kCommitMethod ? DecodeCommitRequest(call->params()).id
                                            : DecodeLockName(call->params()).id;
  });
  if (unreadable != nullptr || (locked() && lock_->id == run)) return false;
  const Payload results = Perform(*call);
  calls_.Answer(kj::mv(call), results);
  return true;
}

// ---- The end of the lock

void TransactionLock::CheckEndOfLock() const {
  CheckLock();
  // A lock ends only between turns. A running turn would make its changes final after a rollback,
  // or undo a part of a commit if it failed.
  TROUPE_INVARIANT(!kept_.open(), self_.Name(), lock_->id);
}

// Those who have waited for this lock do not wait for the next ones of the same client, too.
void TransactionLock::LetOthersPass() {
  const uint64_t owner = lock_->owner;
  if (owner == 0 || !OthersWait()) return;
  allowance_.Charge(owner, self_.Now(), self_.Now() - since_);
  auto own =
      mailbox_.TakeCalls([owner](const InboundCall& call) { return IsOfOwner(&call, owner); });
  for (auto& call : own) mailbox_.Put(kj::mv(call));
}

void TransactionLock::Keep() {
  CheckEndOfLock();
  LetOthersPass();
  lock_ = nullptr;
  actor_.Release();
}

void TransactionLock::RollBack(std::string_view why) {
  CheckEndOfLock();
  LetOthersPass();
  const auto lock = std::exchange(lock_, nullptr);
  self_.host.log().Debug(
      "a transaction has ended without a commit",
      {{"actor", self_.Name()}, {"transaction", Short(lock->id)}, {"why", std::string(why)}});
  actor_.RollBack();
}

// The client may have died, and then each of its waiting runs would keep the lock just as long.
void TransactionLock::EndOverdue(std::string_view why) {
  if (const uint64_t owner = lock_->owner; owner != 0) {
    SendAway([owner](const auto& call) { return call.owner == owner && call.is_first_call; },
             absl::StrCat("it waits for ", self_.Name(), WhoHolds()));
  }
  RollBack(why);
}

absl::Time TransactionLock::NextLook() const {
  const absl::Time now = self_.Now();
  if (lock_->caller.epoch != 0 && !asking()) return std::min(until_, now + kLookAtCallerEvery);
  return now < gives_way_at_ ? std::min(until_, gives_way_at_) : until_;
}

// If the lock is overdue, the decider ends it. Other participants ask the decider for the outcome.
void TransactionLock::Look(absl::Time now) {
  if (!locked() || kept_.open() || !IsDue(now)) return;
  if (decides() || Mutated(kLockEndsByItself)) {
    EndOverdue("its lock was overdue");
    return self_.turns.RunReady();
  }
  AskDecider();
}

void TransactionLock::AskDecider() {
  if (asking()) {
    self_.host.log().Warning(
        "the outcome of a transaction is not known yet",
        {{"actor", self_.Name()}, {"asked", self_.worker.NameOf(lock_->decider)}});
  }
  patience_ = kAskLimit.Next(patience_);
  until_ = self_.Now() + patience_;
  TellAboutLock(actor_, lock_->decider, kAskMethod, {lock_->id, lock_->grant});
}

}  // namespace

std::unique_ptr<ActorPart> Transactions::MakePart(ActorAccess& actor) const {
  return std::make_unique<TransactionLock>(ActorParts::Of(actor));
}

void Transactions::AddMethods(FrameworkMethods& methods) const {
  methods.Add(*this, {kTransactedMethod, "a method within a transaction"});
  methods.Add(*this, {kCommitMethod, "the commit of a transaction"});
  for (const uint16_t id : {kReleaseMethod, kFinishMethod, kAskMethod, kOverMethod})
    methods.Add(*this, {id, "the end of a transaction"});
}

kj::Own<InboundCall> Transactions::Unwrap(kj::Own<InboundCall> call, const ClusterState& map,
                                          std::string& why_later) const {
  call = UnwrapTransacted(kj::mv(call));
  if (call.get() == nullptr) return call;
  const std::string why = WhyNoParticipant(StampOf(*call->header().claim).decider, map);
  if (!why.empty()) why_later = "the transaction cannot run now: " + why;
  return call;
}

}  // namespace troupe
