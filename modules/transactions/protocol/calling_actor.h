// CallingActor: what a transaction needs of the actor whose method has begun it, beyond the calls
// of its CallScope (docs/protocol.md P6.15).
//
// Used on the actor's event loop, and only while the host() of that scope is not null.
#pragma once

#include <cstdint>
#include <set>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/transactions/protocol/transaction_message.h"

namespace troupe {

// The module's part of an actor, as far as the actor's own transactions use it.
class TransactionPart : public Holder {
 public:
  // The runs that this actor has begun, and may still commit as their decider. They are only in
  // memory, so a new primary commits none of them.
  std::set<Id128> undecided_runs;
};

// Makes a one-way call to the module's part of `target`. It stays even if the running turn fails.
void TellAboutLock(ActorParts& from, const ActorId& target, uint16_t method, const LockName& name);

class CallingActor {
 public:
  explicit CallingActor(ActorParts& actor) : actor_(actor) {}

  ShardEpoch epoch() const;
  // Returns true if this actor can be the decider of a run that begins now.
  bool MayDecide() const;
  void AddUndecided(Id128 run) { part()->undecided_runs.insert(run); }
  // From now on, this actor denies the commit of `run`.
  void GiveUp(Id128 run);
  // If the replicas have the method's journal, the next call waits until they have all its steps.
  void UpdateJournal();
  // Like a call of Release, but needs no method that waits, and follows any Finish of this actor.
  void TellRelease(const ActorId& participant, Id128 run);

 private:
  TransactionPart* part() const;  // Null if the program lacks the module.

  ActorParts& actor_;
};

}  // namespace troupe
