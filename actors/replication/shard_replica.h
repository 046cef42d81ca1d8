// ShardReplica: one copy of one shard. The cluster map says whether the copy is the primary, a
// backup or a learner.
//
// Pure: no I/O, no clock, no randomness. Used only by the worker that owns the shard. The worker
// passes in cluster maps, messages of other copies, the time, and changes of the shard's actors.
// ShardReplica adds the work that the worker must do to a ReplicaEffects. The rules are
// docs/protocol.md P3, P4 and P6.2 to P6.8; docs/architecture.md explains the terms.
//
// How the worker uses it:
//   - The worker passes in every map, message and timer. After each of these calls, the worker
//     performs the effects in their order.
//   - At the end of each turn of its event loop, the worker calls EndLoopTurn(). Then it sends one
//     frame to each node that has acknowledged the last frame. CollectFor() returns the batches for
//     this frame, from each shard for which HasUnsent() is true. Snapshots for learners
//     (CollectSnapshotFor()) go in separate frames, so that batches never wait for them.
//   - The actor layer calls Admit() before it runs a call, and MarkDirty() when a method has
//     changed an actor or its books. It passes each answer to Hold(), and sends the answer
//     when the effects say that its token is released.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/replica_options.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/replication/shard_view.h"
#include "troupe/actors/state/row_changes.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ActorStore;
class LearnerSlots;
class PeerHealth;
struct RestoredCopy;      // Defined in restored_copy.h.
struct ReplicaMutations;  // Defined in replica_mutations.h: switches rules off in tests.

// What has changed in an actor since its last ActorChange.
struct ActorChange {
  bool removed = false;  // Nothing is left of the actor.
  Row state = nullptr;   // Null if unchanged.
  std::string books = {};
  ActorUpdate::BooksForm books_form = ActorUpdate::BooksForm::kWhole;
  RowChanges rows = {};
};

// Questions that a replica asks the actor layer, which runs the actors of the shard.
class ActorSource {
 public:
  virtual ~ActorSource() = default;
  // Returns what has changed in an actor for which MarkDirty() was called. Returns nothing while
  // the actor runs a method that may change it. The replica then calls Encode() again for the next
  // batch.
  virtual std::optional<ActorChange> Encode(const ActorId& actor) = 0;
  // Gives `take` the changes of the rows that belong to no actor. Called for each batch, which is
  // only made if anything has changed.
  using Take = absl::FunctionRef<void(const ActorId& actor, ActorChange&& change)>;
  virtual void EncodeOwnRows(uint64_t /*batch*/, Take) {}
  virtual size_t OwnRowBytes() const { return 0; }  // About what that would add to the next batch.
  // Returns true if an actor of the shard runs a method or, unless the shard is closed for a move,
  // has a call in its queue. A move of the shard to another primary waits until this is false.
  virtual bool Busy() const = 0;
  // Returns true if an actor has been running the same method since before the given time.
  virtual bool HasTurnSince(absl::Time) const { return false; }
};

// Identifies an answer that waits until the other copies have the changes. The actor layer chooses
// the number.
using HoldToken = uint64_t;
using HoldTokens = absl::InlinedVector<HoldToken, 4>;

enum class HoldKind : uint8_t {
  // The answer of a call that has run and may have changed the actor. Waits until all in-sync
  // copies have all changes of the actor.
  kAnswer,
  // The answer of a $readOnly call. Waits for the same changes as kAnswer and, if read leases are
  // not enough, until the voters have confirmed that this copy is still the primary (P4.2).
  kRead,
  // Something that an actor's method sends while it runs, such as a call to another actor. Waits
  // until all in-sync copies have the changes of the methods that this actor ran before (P6.6).
  kOutgoing,
};

// Says which changes an answer waits for. An actor that has made or received a local call (a call
// within its shard, P6.24) may know changes of other actors that are not acknowledged yet.
enum class HoldScope : uint8_t {
  kActor,    // The changes of the actor itself.
  kExposed,  // Also all changes that were passed to ShardReplica::Expose() so far.
};

// kOpen: the actor is running a method that may change its state. kClosed: it is not.
enum class TurnState : uint8_t { kClosed, kOpen };

// kAwaited: a running method of an actor in this shard waits for this call. Such a call is admitted
// even if a move has closed the shard for other calls.
enum class CallKind : uint8_t { kMutating, kReadOnly, kAwaited };

// What one read must wait for, decided when the read starts.
struct ReadTicket {
  // The read must wait until the voters or new leases have confirmed that this copy is still the
  // primary. This is the number of the confirmation. 0 if the present leases are enough.
  uint64_t confirmation = 0;
};

enum class HoldFailure : uint8_t {
  // The shard has another primary now. Send the call there again under the same call id.
  kNotPrimary,
  kMoved,  // The shard was moved to another primary on purpose. Forward the call there.
};

struct ServingChange {
  enum class Kind : uint8_t {
    kStart,      // Serve calls in `epoch`: load each actor from store() when it is needed.
    kStop,       // Drop all loaded actors and their unsaved changes. Send queued calls elsewhere.
    kStopAdmit,  // A move begins: finish running methods and queue new calls.
    kAdmit,      // The move was given up: admit calls again.
  };
  Kind kind;
  Epoch epoch = 0;
  CopyId next_primary = 0;  // With kStop: the new primary, or 0 if unknown.
};

// What the caller must do, in the order of the members.
struct ReplicaEffects {
  struct Outgoing {
    CopyId to;
    ReplicaMessage message;
  };
  absl::InlinedVector<Outgoing, 1> send;
  // Write these in order. Call OnWritten() when a write would survive a loss of power.
  std::vector<DiskWrite> write;
  HoldTokens released;  // These answers may be sent now.
  std::vector<std::pair<HoldToken, HoldFailure>> failed;
  std::vector<ServingChange> serving;
  // Send these to the coordinator. The replica repeats them until their outcome is known.
  std::vector<Command> propose;
  // Ask a majority of the voters for the newest cluster map, which shows whether this copy is still
  // the primary (P4.2). Then call OnReadConfirmed() with this number. Later requests have higher
  // numbers, and a confirmation also counts for all earlier requests of the shard. The caller may
  // combine the requests of many shards.
  std::optional<uint64_t> confirm_read;
  // Log that the disks of these copies have lost acknowledged batches (P3.27). This copy itself is
  // listed only if it found out too late, when it already served without the batches.
  std::vector<CopyId> set_back;

  void Clear() { *this = ReplicaEffects(); }
};

// Options by which a worker controls how often its primaries send heartbeats. Replication is
// correct with any values.
struct HeartbeatPace {
  // A primary that has nothing to do may stop its heartbeats (P3.24). The worker must then watch
  // the other nodes itself, and call OnPeerSilent().
  bool may_rest = false;
  // A primary may ask for short leases, which need more heartbeats (P4.7).
  bool short_leases = false;
};

class ShardReplica {
 public:
  // `self` is the boot number of this process: its id in the cluster, which changes with each
  // restart. `source` must outlive the replica.
  ShardReplica(ShardId shard, CopyId self, ReplicaOptions options, ActorSource& source);
  ~ShardReplica();
  ShardReplica(const ShardReplica&) = delete;
  ShardReplica& operator=(const ShardReplica&) = delete;

  // ---- The disk. Only for durable shards.
  // Takes over the data that an earlier process of this node has left on disk. Must be called
  // before all other functions.
  void Restore(absl::Time now, RestoredCopy restored);
  // Called when all writes up to `number` would survive a loss of power.
  void OnWritten(absl::Time now, uint64_t number, ReplicaEffects& out);
  // `no_room` is true if the disk is full and writes wait for room.
  void SetNoRoom(absl::Time now, bool no_room);
  // If this copy is the primary and full disks prevent changes from being acknowledged, returns an
  // error message about this. Otherwise returns an empty string.
  std::string WhyNoRoom() const;

  // ---- Maps, messages, time. A map that is older than the newest one seen is ignored.
  void OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out);
  // A cheaper OnMap(), for a map that gives the same view as version `before`. Returns false if
  // OnMap() must be called after all.
  bool OnSameView(uint64_t before, uint64_t map_version);
  void OnMessage(absl::Time now, CopyId from, const ReplicaMessage& message, ReplicaEffects& out);
  // `stalled` is the total time for which the event loop has been blocked since the start. Only
  // blocks of more than 50 ms count. This time does not count as silence of other copies (P3.10).
  // After such a block, call OnStalled() before you pass in anything else.
  void OnStalled(absl::Duration stalled);
  void Tick(absl::Time now, absl::Duration stalled, ReplicaEffects& out);
  absl::Time NextDeadline() const;
  void SetPace(HeartbeatPace pace);
  // Called when there is a new link to `peer`, or when its health has changed. Sends `peer` a
  // heartbeat, and all messages again that it has not acknowledged.
  void OnPeerConnected(CopyId peer);
  // Called when the node of `peer` has left the worker's heartbeats unanswered for `silence`. Time
  // in which the event loop was blocked must not be included.
  void OnPeerSilent(absl::Time now, CopyId peer, absl::Duration silence);
  // Called with the answer to the request `id` (ReplicaEffects::confirm_read). `view` shows the
  // shard in the cluster map that a majority of the voters has confirmed.
  void OnReadConfirmed(absl::Time now, uint64_t id, const ShardView& view, ReplicaEffects& out);

  // ---- Calls by the actor layer. Only while this copy serves.
  // Returns OK, or why the call may not run now: Unavailable (not the primary, not serving yet,
  // moving), FailedPrecondition (NotEnoughCopies), ResourceExhausted (too much is unacknowledged).
  // After each of these errors, the call can be retried, because it has not run.
  absl::Status Admit(CallKind kind) const;
  ReadTicket StartRead(absl::Time now, ReplicaEffects& out);
  // A faster form of StartRead() for the usual case. Returns true if the read needs no
  // confirmation. Otherwise StartRead() must be called.
  bool StartLocalRead(absl::Time now);
  void MarkDirty(const ActorId& actor);
  void MarkOwnRowsDirty();
  // Passes in the changes of an actor, for the next batch. Must be called before the actor runs its
  // next method, because the batch must not contain changes of a method that is still running
  // (P6.8).
  void Stage(const ActorId& actor, ActorChange change);
  // Returns the size of the actor's changed rows that were passed to Stage(), but are not
  // in a batch yet.
  size_t StagedRowBytes(const ActorId& actor) const;
  bool IsDirty(const ActorId& actor) const;  // True if store() lacks a change of the actor.
  // Called before another actor of this shard sees changes of `actor` that are not replicated yet
  // (P6.24). Puts the changes of all finished methods of `actor` into the next batch at the latest.
  // So no copy gets the other actor's reaction without the changes that caused it. `bytes` is the
  // size of the changes that were not passed to Stage().
  void Expose(const ActorId& actor, TurnState turn, size_t bytes = 0);
  // Holds back the answer with the number `token`. Once the answer may be sent, `token` is in
  // ReplicaEffects::released. If this copy is no longer the primary, `token` is in
  // ReplicaEffects::failed instead. Either can happen at once or later.
  void Hold(absl::Time now, HoldToken token, const ActorId& actor, HoldKind kind, ReadTicket ticket,
            ReplicaEffects& out, HoldScope scope = HoldScope::kActor);
  // Returns true if the answer to a read may be sent at once, without a call of Hold(). The check
  // is conservative: after false, Hold() may still release the answer at once.
  bool MayAnswerRead(const ActorId& actor, HoldScope scope, ReadTicket ticket) const;
  // Begins to hand the shard over to the in-sync copy `to`. The shard stops admitting calls
  // (kStopAdmit), all changes go to the copies, the command MovePrimary is proposed, and this copy
  // stops serving (kStop). Returns FailedPrecondition if this copy does not serve, if a move is
  // under way or has just failed, or if `to` is not in sync.
  absl::Status BeginMove(absl::Time now, CopyId to, ReplicaEffects& out);

  // ---- Calls by the worker.
  // Must be called at the end of each turn of the event loop. Makes a batch if there is no other
  // copy to wait for.
  void EndLoopTurn(absl::Time now, ReplicaEffects& out);
  bool HasUnsent(CopyId peer) const;
  bool HasAnythingUnsent() const;  // A batch or a part of a snapshot, for any copy.
  // Makes a batch if anything has changed, and appends all batches that were not sent to `peer`
  // yet.
  void CollectFor(absl::Time now, CopyId peer, ReplicaEffects& out);
  // HasUnsentSnapshot() returns true if `peer` is a learner that can be sent more of its snapshot
  // now. CollectSnapshotFor() appends about `bytes` of this snapshot to `out`.
  bool HasUnsentSnapshot(CopyId peer) const;
  void CollectSnapshotFor(absl::Time now, CopyId peer, size_t bytes, ReplicaEffects& out);
  std::vector<CopyId> Peers() const;  // The copies to which this primary sends messages.

  // ---- Getters.
  bool serving() const;
  // True for a primary with enough other copies, all of which are in sync and stay so. Only their
  // acknowledgements make it go on, so it needs no EndLoopTurn().
  bool steady() const;
  ShardId shard() const;
  CopyId self() const;
  Epoch promised() const;
  Epoch epoch() const;  // The epoch in which this copy is the primary, or 0.
  const ShardView& view() const;
  const ActorStore& store() const;  // The actors as they were after the last batch.
  Version position() const;
  // True from Restore() until this copy has been compared with another copy (P3.27).
  bool unchecked() const;
  // Only for the primary. complete() returns the last committed batch: callers may get answers that
  // depend on the changes up to this batch. MayReadLocally() returns true if a read that starts now
  // can be answered without asking the voters whether this copy is still the primary.
  Version complete() const;
  bool MayReadLocally(absl::Time now) const;
  uint64_t released() const;  // The last batch of this epoch whose answers may leave.

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
