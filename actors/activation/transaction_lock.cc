#include "troupe/actors/activation/transaction_lock.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kAskAgain = absl::Seconds(1);
constexpr absl::Duration kAskLimit = absl::Seconds(5);

std::string Short(const Id128& id) { return id.ToString().substr(0, 8); }

}  // namespace

void TransactionLock::Load() {
  if (!locked()) return;
  since_ = self_.Now();
  until_ = since_ + kept_.lock->limit;
}

bool TransactionLock::HeldBy(const InboundCall& call) const {
  const auto& stamp = call.header().transaction;
  return locked() && stamp != nullptr && kept_.lock->id == stamp->id;
}

std::string TransactionLock::WhoHolds() const {
  if (!locked()) return "";
  return absl::StrCat(
      "; transaction ", Short(kept_.lock->id), ", which began with ",
      self_.worker.NameOf(kept_.lock->first), ", has held it for ",
      absl::FormatDuration(absl::Trunc(self_.Now() - since_, absl::Milliseconds(1))));
}

// ---- Calls

// Refuses a call if its transaction may neither run nor wait at this actor. The refusal is
// recorded, because the calling turn may run again on another node. It then makes the same call
// again, and must get the same answer.
bool TransactionLock::Refuse(kj::Own<InboundCall>& call, uint64_t argument_hash) {
  auto stamp = *call->header().transaction;
  if (self_.mutations.grant_not_compared) stamp.grant = {};
  const auto verdict = Judge(kept_.lock.get(), stamp);
  TransactedAnswer answer;
  if (verdict == LockVerdict::kConflict) {
    answer.body =
        TransactedAnswer::Conflict{absl::StrCat("it waits for ", self_.Name(), WhoHolds())};
  } else if (verdict == LockVerdict::kGone) {
    answer.body = TransactedAnswer::Gone{absl::StrCat("its lock on ", self_.Name(), " has ended")};
  } else {
    return false;
  }
  if (self_.mutations.conflict_unrecorded) {
    calls_.FinishRepeats(call->header().id, Moved{});
    call->Finish(Encode(answer));
    return true;
  }
  calls_.AnswerAtOnce(kj::mv(call), argument_hash, Encode(answer));
  return true;
}

void TransactionLock::Take(const TransactionStamp& stamp) {
  if (locked()) return;
  auto lock = std::make_shared<ActorLock>();
  lock->id = stamp.id;
  lock->age = stamp.age;
  lock->limit = stamp.limit;
  lock->first = stamp.first;
  lock->grant = {self_.shard.lineage(),
                 self_.mutations.grant_not_compared ? 1 : kept_.turn->number};
  lock->state = kept_.state;
  lock->reminders = kept_.reminders.snapshot();
  lock->resume = kept_.resume;
  lock->resume_since = kept_.resume_since;
  kept_.lock = std::move(lock);
  kept_.unsent.lock = true;
  since_ = self_.Now();
  until_ = since_ + stamp.limit;
  asking_ = false;
  decided_ = std::nullopt;
  if (!mailbox_.HasCallOfTransaction()) return;
  // This transaction now holds the lock. To prevent deadlock, refuse the queued calls of younger
  // transactions instead of letting them wait. One of them may hold the lock of another actor that
  // this transaction needs later.
  auto waiting = mailbox_.TakeCalls([this](const InboundCall& call) {
    return call.header().transaction != nullptr &&
           Judge(kept_.lock.get(), *call.header().transaction) == LockVerdict::kConflict;
  });
  for (auto& call : waiting) {
    const uint64_t hash = calls_.HashOf(call->header().id);
    Refuse(call, hash);
  }
}

// Returns the answer to a call of the transaction. The answer is also this actor's vote to commit.
// So the answer is sent only when all in-sync copies have the tentative state and the lock.
Payload TransactionLock::Prepared(const CallOutcome& outcome) const {
  TransactedAnswer::Done done{kept_.lock->grant, Payload()};
  if (const auto* results = std::get_if<Payload>(&outcome)) {
    done.outcome.emplace<Payload>(*results);
  } else {
    done.outcome.emplace<kj::Exception>(kj::cp(std::get<kj::Exception>(outcome)));
  }
  return Encode(TransactedAnswer{std::move(done)});
}

// ---- The outcome of a transaction

bool TransactionLock::Deliver(kj::Own<InboundCall>& call) {
  if (call->header().method_id == kCommitMethod) {
    const uint64_t hash = calls_.HashArguments(call->header(), call->params());
    if (calls_.AnswerIfKnown(call, hash)) return true;
    if (!kept_.records.Admits(call->header().id)) return false;
    calls_.Open(call->header().id, hash);
  }
  outcomes_.push_back(kj::mv(call));
  self_.used = true;
  self_.turns.KeepLooking();
  self_.turns.RunReady();
  return true;
}

void TransactionLock::RunOutcome() {
  if (locked() && decided_) {
    if (*decided_ == Decision::kCommitted) return Keep();
    return RollBack("its first participant says that it was aborted");
  }
  auto call = kj::mv(outcomes_.front());
  outcomes_.pop_front();
  const auto method = call->header().method_id;
  CallOutcome outcome;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { outcome.emplace<Payload>(Perform(*call)); })) {
    outcome.emplace<kj::Exception>(
        Failed(absl::StrCat("the outcome of a transaction could not be read: ", Words(*e))));
  }
  const auto& mutations = self_.mutations;
  if ((method == kAskMethod && mutations.ask_answered_early) ||
      (method == kFinishMethod && mutations.finish_answered_early)) {
    return call->Finish(std::move(outcome));
  }
  if (method == kCommitMethod) {
    const uint64_t hash = calls_.HashOf(call->header().id);
    return calls_.AnswerAtOnce(kj::mv(call), hash, std::move(outcome));
  }
  // Send the answer only when all in-sync copies have the changes that the answer reports. Its
  // receiver relies on these changes, so a failover must not undo them.
  calls_.FinishWhenSafe(HoldKind::kAnswer, kj::mv(call), std::move(outcome));
}

Payload TransactionLock::Perform(const InboundCall& call) {
  const auto method = call.header().method_id;
  if (method == kCommitMethod) return Encode(Commit(call));
  const LockName name = DecodeLockName(call.params());
  if (method == kAskMethod) return Encode(DecisionFor(call, name));
  if (method == kFinishMethod) {
    const auto* told = ToldCall(call.header().id);
    const bool ours = told != nullptr && locked() && told->caller == kept_.lock->first &&
                      name.id == kept_.lock->id && name.grant == kept_.lock->grant;
    if (ours) Keep();
  } else {
    Release(call, name);
  }
  return EmptyResults();
}

// Commits the transaction, unless its lock on this actor has ended. The decision to commit, and the
// messages that tell the other participants, are replicated as one change.
CommitReply TransactionLock::Commit(const InboundCall& call) {
  const auto request = DecodeCommitRequest(call.params());
  if (!locked() || kept_.lock->id != request.id || kept_.lock->grant != request.grant) {
    return {false, absl::StrCat("its lock on ", self_.Name(), " has ended", WhoHolds())};
  }
  const auto before = kept_.outbox.snapshot();
  ToldNumber number{kept_.next_turn, 0};
  for (const auto& other : request.others) {
    auto added = kept_.outbox.Add(
        {number, other.actor, kActivationInterface, kFinishMethod,
         DerivedId(request.id, other.actor, kActivationInterface, kFinishMethod, 0),
         Encode(LockName{request.id, other.grant})},
        kept_.watches.reserve());
    ++number.index;
    if (!added.ok()) {
      kept_.outbox = Outbox(before);
      return {false,
              absl::StrCat(self_.Name(), " cannot tell the other participants: ", added.message())};
    }
  }
  if (!request.others.empty()) {
    ++kept_.next_turn;
    kept_.has_called = true;
    kept_.unsent.outbox = true;
  }
  Keep();
  return {true, ""};
}

// Called when the client or actor that began a transaction abandons it. Rolls back at once if that
// was a client, or if this actor is the first participant, which decides the outcome. Otherwise
// asks the first participant for the outcome, because the transaction may still commit. After a
// failover, the method that began it can run twice, and one run may abandon it while the other
// commits it.
void TransactionLock::Release(const InboundCall& call, const LockName& name) {
  if (locked() && kept_.lock->id == name.id) {
    const bool by_actor = std::holds_alternative<ActorCall>(call.header().id);
    if (!by_actor || kept_.lock->first == self_.id) {
      RollBack("it was given up");
    } else if (!asking_) {
      AskFirst();
    }
  }
  if (!mailbox_.HasCallOfTransaction(name.id)) return;
  auto waiting = mailbox_.TakeCalls([&name](const InboundCall& call) {
    return call.header().transaction != nullptr && call.header().transaction->id == name.id;
  });
  // Record these refusals. The turn that made the calls may run again on another node, and must
  // then get the same answers.
  for (auto& call : waiting) {
    const uint64_t hash = calls_.HashOf(call->header().id);
    TransactedAnswer gone{
        TransactedAnswer::Gone{absl::StrCat("it was given up at ", self_.Name())}};
    calls_.AnswerAtOnce(kj::mv(call), hash, Encode(gone));
  }
}

Decision TransactionLock::DecisionFor(const InboundCall& call, const LockName& name) const {
  if (locked() && kept_.lock->id == name.id) return Decision::kUndecided;
  const auto* asking = std::get_if<ActorCall>(&call.header().id);
  if (asking == nullptr || self_.mutations.ask_forgets_outbox) return Decision::kAborted;
  for (const auto& told : kept_.outbox.List()) {
    const bool finish = told->interface_id == kActivationInterface &&
                        told->method_id == kFinishMethod && told->target == asking->caller;
    if (!finish) continue;
    const auto known = DecodeLockName(told->params);
    if (known.id == name.id && known.grant == name.grant) return Decision::kCommitted;
  }
  return Decision::kAborted;
}

// ---- The end of the lock

void TransactionLock::Keep() {
  kept_.lock = nullptr;
  kept_.unsent.lock = true;
  kept_.MarkDirty();
  owner_.OnCommitted();
}

void TransactionLock::RollBack(std::string_view why) {
  const SharedActorLock lock = std::exchange(kept_.lock, nullptr);
  kept_.unsent.lock = true;
  self_.host.log().Debug(
      "a transaction has ended without a commit",
      {{"actor", self_.Name()}, {"transaction", Short(lock->id)}, {"why", std::string(why)}});
  kept_.state = lock->state;
  kept_.moved.state = true;
  kept_.reminders = ReminderTable(lock->reminders);
  kept_.unsent.reminders = true;
  // Remove all calls that the transaction has written to the outbox. Keep notices which say that
  // the actor was suspended, because no turn of the transaction has made these.
  kept_.outbox.RemoveSince(lock->grant.turn, [](const Told& told) {
    return told.interface_id == kActivationInterface && told.method_id == kNoticeMethod;
  });
  kept_.unsent.outbox = true;
  kept_.resume = lock->resume;
  kept_.resume_since = lock->resume_since;
  kept_.MarkDirty();
  owner_.OnRolledBack();
}

void TransactionLock::Look(absl::Time now) {
  if (!locked() || kept_.open() || now < until_) return;
  if (kept_.lock->first == self_.id || self_.mutations.lock_ends_by_itself) {
    RollBack("it took longer than its limit");
    return self_.turns.RunReady();
  }
  if (!asking_) AskFirst();
}

// Asks the first participant, which decides, for the outcome of the transaction.
void TransactionLock::AskFirst() {
  asking_ = true;
  const auto lock = kept_.lock;
  CallHeader header{
      .actor = lock->first, .interface_id = kActivationInterface, .method_id = kAskMethod};
  header.id = self_.CallOf(kept_.next_turn, kept_.OldestRepeatable(lock->first), lock->id);
  auto ended = [this, lock](Decision decision) {
    if (self_.stopped || kept_.lock != lock) return;
    asking_ = false;
    until_ = self_.Now() + std::min(kAskAgain, lock->limit);
    self_.turns.KeepLooking();
    if (decision == Decision::kUndecided) return;
    decided_ = decision;
    self_.turns.RunReady();
  };
  self_.tasks.add(self_.caller
                      .Call(std::move(header), Encode(LockName{lock->id, lock->grant}),
                            self_.Now() + kAskLimit, nullptr)
                      .then([ended](Payload&& reply) { ended(DecodeDecision(reply)); })
                      .catch_([this, lock, ended](kj::Exception&& e) {
                        self_.host.log().Warning("the outcome of a transaction is not known yet",
                                                 {{"actor", self_.Name()},
                                                  {"asked", self_.worker.NameOf(lock->first)},
                                                  {"error", Words(e)}});
                        ended(Decision::kUndecided);
                      }));
}

}  // namespace troupe
