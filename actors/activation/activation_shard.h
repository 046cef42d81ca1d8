// ActivationShard: what an activation can ask of the shard that its actor belongs to.
//
// Used on one event loop only. Outlives the activation.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/time/time.h"
#include "kj/function.h"
#include "troupe/actors/activation/activation_worker.h"
#include "troupe/actors/activation/failing_work.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/channels/dead_letters.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/names/actor_view.h"
#include "troupe/actors/replication/actor_source.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/cold_actors.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/held_answers.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class Activation;
class Host;
class Journals;
class KeptState;
class Letter;
class Mailbox;
class ShardPart;
struct BegunTurn;

// The actors of a shard that have changed since its last batch. A batch has all that the turns have
// saved until it is made, so no replica gets an effect without its cause (docs/protocol.md P6.24).
struct NextBatch {
  // Adds a change now, instead of taking it from the activation when the batch is made.
  void Stage(const ActorId& actor, ActorChange change);
  // Hands all changes to `take`, and begins an empty batch.
  void Take(ActorSource::Take take);

  // The activations that have changes. An entry is null if its changes have moved to `staged`.
  absl::InlinedVector<KeptState*, 2> active;
  std::map<ActorId, ActorChange> staged;
  size_t bytes = 0;     // The estimated size of the batch.
  uint64_t number = 1;  // The number of the newest batch that has an actor, which may be this one.
};

class ActivationShard {
 public:
  virtual ActivationWorker& worker() = 0;
  virtual Host& host() = 0;
  virtual ShardId shard_id() const = 0;
  virtual uint64_t lineage() const = 0;
  virtual Epoch epoch() const = 0;
  // The shard's actors and their rows, as of the last replication batch.
  virtual const ActorStore& store() const = 0;
  // Reads entries from the disk into the store, and then calls `then` with the id at which the read
  // has ended. Drops `then` if the shard stops serving first.
  virtual void Read(DiskRead read, kj::Function<void(const ActorId& end)> then) = 0;
  // The number of the shard's next turn. It begins at random, so that no two turns of an actor have
  // the same number, even on different primaries.
  uint64_t next_turn = 0;
  // True from a restore until `troupe release`. Actors then only answer reads (P6.33).
  bool cluster_is_held = false;
  NextBatch next_batch;
  FailingWork failing_work;
  virtual uint64_t AskForBatch() = 0;  // Returns the number that the next batch will have.
  virtual bool IsSafe(SafePoint needed) const = 0;
  // Runs done(true) once `needed` is safe, possibly at once. Runs done(false) instead if this
  // replica stops serving.
  virtual void Hold(SafePoint needed, HeldAnswers::Done done) = 0;
  // The next three functions change the channel log in the next batch, and so does answering a
  // letter. The cause must be in the same batch, so the actor must save its own change before the
  // event loop goes on.
  virtual void Post(Letter letter) = 0;
  virtual Journals& journals() = 0;  // Not for an activation that has stopped.
  virtual void StoreOutcome(const CallHeader& call, const CallOutcome& outcome,
                            absl::Duration idempotency_ttl) = 0;  // For a client's retry.
  // Returns the call of a run that must be replayed. Returns null if the call is no longer stored,
  // or is already on its way to the actor.
  virtual kj::Own<InboundCall> Reopen(const BegunTurn& cut) = 0;
  virtual void KeepDeadLetter(DeadLetter dead) = 0;  // The shard sets its id and its time.
  virtual bool HasDeadLetters(const ActorId& actor) const = 0;
  virtual void EraseDeadLetters(const ActorId& actor) = 0;
  // Returns true if `actor` belongs to this shard.
  virtual bool Has(const ActorId& actor) const = 0;
  // Returns true if the call is for a $readOnly method of a type that this node hosts.
  virtual bool IsReadOnly(const CallHeader& header) const = 0;
  // Called when a read begins. Without leases, the ticket names the confirmation by the followers
  // for which the answer must wait.
  virtual ReadTicket StartRead() = 0;
  // Returns why the disk cannot take changes now. Empty if it can.
  virtual std::string WhyNoRoom() const = 0;
  // Returns a text that names an in-sync replica whose memory has reached `level`. Empty if none
  // has.
  virtual std::string WhyNoMemory(MemoryLevel level) const = 0;
  // Returns the smallest memory budget among the in-sync replicas of a durable shard. Returns 0 if
  // none has a budget, or if the shard is memory-only, and so never has to load an actor.
  virtual uint64_t SmallestBudgetBytes() const = 0;
  // Returns null unless the actor's rows are not in the store, because they do not fit into memory.
  virtual const UnloadedActor* FindUnloaded(const ActorId& actor) const = 0;

  virtual bool MayChange() const = 0;  // Returns true if work that nobody waits for may begin now.

  virtual bool moving() const = 0;  // True while the shard is being handed over to another primary.
  // Returns true if a running method of an actor in this shard may be waiting for one of the calls
  // in `mailbox`.
  virtual bool TurnsNeed(const Mailbox& mailbox) const = 0;
  // For direct calls (docs/channels.md C12). FindActive() returns null unless the actor is active
  // here. AdmitsAtOnce() says whether the shard admits such a call now. OpenNewestAsk() ties a call
  // that has begun to the letter that its caller's journal has just made for it.
  virtual Activation* FindActive(ActorView actor) = 0;
  virtual bool AdmitsAtOnce(absl::Time now, const MethodInfo& method) = 0;
  virtual InboundCall::Answer OpenNewestAsk(CallHeader& call) = 0;
  // Registers the activation for deadline checks. The shard calls activation.Look() at its next
  // check. Each Look() returns the time at which the shard must call it again.
  virtual void LookAfter(Activation& activation) = 0;
  // Removes an activation that has ended in an orderly way. The calls that are left in its mailbox
  // go to a new activation of the actor.
  virtual void Retire(Activation& activation) = 0;
  // Tells the shard at which wall-clock time it must call Activation::Wake(), if ever.
  virtual void WakeAt(const ActorId& actor, absl::Time due) = 0;
  virtual size_t AllowWakes() = 0;   // Returns how many actors may be woken or nudged now.
  virtual void OnWakeRefused() = 0;  // A part's turn has met full memory or a congestion.
  virtual void OnSuspended(const ActorId& actor, bool suspended) = 0;
  // An actor of this type needs a newer program. For kAwaitsNewerFor, the shard looks for an
  // in-sync replica that has one, and moves there.
  virtual void SeekNewerProgram(uint64_t type) = 0;
  virtual void OnErased(const ActorId& actor) = 0;  // Ends any suspension of the actor.

  // Returns what the module with this table keeps for the shard, or null.
  virtual ShardPart* PartOf(TableId table) = 0;
  // Activates the actor, and lets its parts work between turns soon.
  // Logs an error instead if this node does not host its type.
  virtual void Nudge(const ActorId& actor) = 0;

 protected:
  ~ActivationShard() = default;
};

}  // namespace troupe
