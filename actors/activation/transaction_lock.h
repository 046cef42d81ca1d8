// TransactionLock: lets an actor take part in transactions. The first call of a transaction locks
// the actor. When the transaction is committed, the lock ends and the changes of its calls are
// kept. When the transaction is aborted, the lock ends and these changes are undone
// (docs/protocol.md P6.15).
//
// Used on one event loop only. KeptState::lock has the state to which the actor returns if the
// transaction is aborted. The outcome of the transaction arrives as a call. This call runs between
// turns, and does not need the actor's object.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_book.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/transactions/transaction_message.h"

namespace troupe {

class TransactionLock {
 public:
  class Owner {
   public:
    // Called when the transaction lock has ended. OnCommitted() means that the changes stay.
    // OnRolledBack() means that they are undone: KeptState already is as it was before the
    // transaction.
    virtual void OnCommitted() = 0;
    virtual void OnRolledBack() = 0;

   protected:
    ~Owner() = default;
  };

  TransactionLock(ActorSelf& self, KeptState& kept, CallBook& calls, Mailbox& mailbox, Owner& owner)
      : self_(self), kept_(kept), calls_(calls), mailbox_(mailbox), owner_(owner) {}
  KJ_DISALLOW_COPY(TransactionLock);

  // Called once KeptState is loaded. Takes over a lock that the previous primary had.
  void Load();
  bool locked() const { return kept_.lock != nullptr; }
  bool HeldBy(const InboundCall& call) const;  // True if the call's transaction has the lock.
  std::string WhoHolds() const;                // For error messages. Empty if not locked.

  // ---- Calls of transactions
  // Refuses the call if its transaction may neither run nor wait at this actor. Returns true if the
  // call was refused.
  bool Refuse(kj::Own<InboundCall>& call, uint64_t argument_hash);
  // Locks the actor for the transaction, unless the transaction has the lock already. Called when a
  // turn begins that runs a call of the transaction.
  void Take(const TransactionStamp& stamp);
  // Returns the answer to a call of the transaction. The answer contains `outcome`, which is the
  // result or error of the method.
  Payload Prepared(const CallOutcome& outcome) const;

  // ---- The outcome of a transaction
  // Takes a call that decides, reports or asks for the outcome of a transaction. Returns false if
  // there is no room for a record of the call. The call must then be sent again.
  bool Deliver(kj::Own<InboundCall>& call);
  bool decided() const { return !outcomes_.empty() || (locked() && decided_.has_value()); }
  void RunOutcome();
  size_t waiting() const { return outcomes_.size(); }
  std::deque<kj::Own<InboundCall>> TakeWaiting() { return std::exchange(outcomes_, {}); }

  // Called regularly. If the lock has reached its time limit, the first participant of the
  // transaction ends the lock. Other participants ask the first one for the outcome.
  void Look(absl::Time now);
  // Returns the time at which Look() must next be called: when the lock reaches its time limit.
  absl::Time NextLook() const { return locked() ? until_ : absl::InfiniteFuture(); }

 private:
  Payload Perform(const InboundCall& call);
  CommitReply Commit(const InboundCall& call);
  void Release(const InboundCall& call, const LockName& name);
  Decision DecisionFor(const InboundCall& call, const LockName& name) const;
  void Keep();
  void RollBack(std::string_view why);
  void AskFirst();

  ActorSelf& self_;
  KeptState& kept_;
  CallBook& calls_;
  Mailbox& mailbox_;
  Owner& owner_;
  absl::Time since_;
  absl::Time until_;  // When the lock reaches its time limit, or when to ask for the outcome again.
  bool asking_ = false;
  std::optional<Decision> decided_;  // The outcome, if the first participant has reported it.
  std::deque<kj::Own<InboundCall>> outcomes_;
};

}  // namespace troupe
