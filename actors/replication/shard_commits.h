// ShardCommits: lets nothing leave a primary before its batch is safe (docs/protocol.md P3.5,
// P4.2).
//
// It gathers the changes of the shard's actors for the next batch, and holds each answer until all
// in-sync replicas have the batch on which the answer depends. A batch takes all changes that were
// saved until it is made, so no replica gets an effect without its cause (P6.24).
//
// It lives for one epoch in which the replica serves. Used on one event loop only.
#pragma once

#include <cstdint>
#include <map>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/replication/held_answers.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/runtime/clock.h"

namespace troupe {

// An active actor, which keeps its changes itself until a batch takes them. So a batch has only its
// newest state.
class ChangedActor {
 public:
  ChangedActor() = default;
  KJ_DISALLOW_COPY(ChangedActor);

  virtual const ActorId& id() const = 0;
  virtual ActorChange TakeChange() = 0;
  bool has_changes() const { return bytes_ != 0; }  // They are in no batch yet.

 protected:
  ~ChangedActor();  // ShardCommits::Stage() must have taken its changes.

 private:
  friend class ShardCommits;
  uint32_t bytes_ = 0;  // Its share of the next batch, or 0 if it is not listed for that.
  uint32_t index_ = 0;  // Its position in that list.
};

class ShardCommits {
 public:
  class Owner {
   public:
    // Lets the replica take a step, does what it asks for, and then calls Release().
    virtual void Do(absl::FunctionRef<void(ReplicaEffects&)> step) = 0;
    virtual void OnBatchWanted() = 0;  // The replica has a batch to make in this turn of the loop.

   protected:
    ~Owner() = default;
  };

  // The references outlive this object. The replica has just begun to serve.
  ShardCommits(Clock& clock, ShardReplica& replica, Owner& owner);
  KJ_DISALLOW_COPY(ShardCommits);
  // Ends the epoch. All that is held is dropped, and no change reaches a batch any more.
  void Close();
  bool serves() const { return open_ && replica_.epoch() == epoch_; }

  // ---- The replica

  const ShardReplica& replica() const { return replica_; }
  ShardId shard() const { return replica_.shard(); }
  uint64_t lineage() const { return lineage_; }
  Epoch epoch() const { return epoch_; }
  bool durable() const { return replica_.state().options.durable; }
  // The shard's actors and their rows, as of the last batch.
  const ActorStore& store() const { return replica_.store(); }
  // Only for a durable shard: read entries into the store, and let them leave it again.
  OwnedRead ReadFromDisk(DiskRead read, PendingRead::Then then);
  void LetEvict(const IdRange& range) { replica_.Release(range); }

  // ---- The next batch

  // Lists the actor, whose changes take about `bytes`. Returns the number of their batch.
  uint64_t Add(ChangedActor& actor, size_t bytes);
  // Takes the changes of a listed actor now. This is needed before it is destroyed, and before it
  // saves something that the replicas must not get yet.
  void Stage(ChangedActor& actor);
  // Changes an actor that is not active, or a row. Null erases it.
  void Store(const ActorId& actor, const StoredActor* stored);
  // Ask for a batch, for changes of the channel log. After AskForAwaitedBatch(), newest_batch() is
  // that batch.
  uint64_t AskForBatch();
  void AskForAwaitedBatch() { newest_batch_ = AskForBatch(); }
  // The batch with the newest change of any actor. It may not be made yet.
  uint64_t newest_batch() const { return newest_batch_; }
  size_t changed_bytes() const { return changed_bytes_; }
  bool has_staged() const { return !staged_.empty(); }
  void TakeChanges(uint64_t batch, ActorSource::Take take);  // See ActorSource.

  // ---- What waits for a batch

  // Called when a read begins. Without leases, the ticket names the confirmation by the followers
  // for which the answer must wait.
  ReadTicket StartRead();
  // Like StartRead(), but returns false instead of a ticket that has to wait.
  bool StartLocalRead(absl::Time now) { return replica_.StartLocalRead(now); }
  bool IsSafe(SafePoint needed) const { return open_ && Safe().Covers(needed); }
  // Runs done(true) once `needed` is safe, possibly at once. Runs done(false) instead if the epoch
  // ends first.
  void Hold(SafePoint needed, HeldAnswers::Done done);
  // Answers the call once `needed` is safe. If the epoch ends first, the call goes back to its
  // caller, which sends it to the next primary.
  void Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, SafePoint needed);
  // Answers a call that has just read the store, up to the version `newest`.
  void AnswerRead(kj::Own<InboundCall> call, Payload results, Version newest);
  // Answers the call when the replicas have all changes that the shard has made so far.
  void AnswerWhenAllIsSafe(kj::Own<InboundCall> call, Payload results) {
    AnswerRead(kj::mv(call), std::move(results), {epoch_, newest_batch_});
  }
  // Lets go of all that has become safe. Returns the newest safe batch.
  uint64_t Release();

  // Returns since when answers have waited while none has left, or InfiniteFuture.
  absl::Time stuck_since() const { return held_.empty() ? absl::InfiniteFuture() : went_on_; }
  void Tick(absl::Time now) { went_on_ = std::min(went_on_, now); }
  void NoteProgress(absl::Time now) { went_on_ = now; }

 private:
  SafePoint Safe() const;
  void Stage(const ActorId& actor, ActorChange change);

  Clock& clock_;
  ShardReplica& replica_;
  Owner& owner_;
  const uint64_t lineage_;
  const Epoch epoch_;
  bool open_ = true;

  absl::InlinedVector<ChangedActor*, 2> listed_;  // An entry is null if it has been staged.
  std::map<ActorId, ActorChange> staged_;
  size_t changed_bytes_ = 0;
  uint64_t newest_batch_ = 1;

  HeldAnswers held_;
  // When an answer last left, or none waited. To save reading the clock for each answer, it is set
  // to InfiniteFuture, and the next Tick() replaces that by its own time.
  absl::Time went_on_ = absl::InfiniteFuture();
};

}  // namespace troupe
