// ShardReplica: one replica of one shard. The cluster map says whether the replica is the primary,
// a follower or a learner.
//
// Pure: no I/O, no clock, no randomness. Used only by the worker that owns the shard. The worker
// passes in cluster maps, messages of other replicas, the time, and changes of the shard's actors.
// ShardReplica adds the work that the worker must do to a ReplicaEffects. The rules are
// docs/protocol.md P3, P4 and P6.2 to P6.8; docs/architecture.md explains the terms.
//
// How the worker uses it:
//   - The worker passes in every map, message and timer. After each of these calls, the worker
//     performs the effects.
//   - At the end of each turn of its event loop, the worker calls EndLoopTurn(). Then it sends one
//     frame to each node that has acknowledged the last frame. CollectFor() adds the batches to
//     this frame, for each shard that ForEachUnsent() has named. Snapshots for learners
//     (CollectSnapshotFor()) go in separate frames, so that batches never wait for them.
//   - The other node passes each batch to OnBatch(), and answers the frame as a whole. Rounds turns
//     that answer into calls of OnReceipt() (P3.33).
//   - The actor layer calls Admit() before it runs a call, and MarkDirty() when a method has
//     changed an actor or its books. It holds each answer until Safe() covers it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/replication/follower.h"
#include "troupe/actors/replication/mender.h"
#include "troupe/actors/replication/primary.h"

namespace troupe {

class ShardReplica {
 public:
  // `self` is the boot number of this process: its id in the cluster, which changes with each
  // restart. `source` must outlive the replica.
  ShardReplica(ShardId shard, ReplicaId self, ReplicaOptions options, ActorSource& source)
      : replica_(shard, self, options), source_(source) {}
  ShardReplica(const ShardReplica&) = delete;
  ShardReplica& operator=(const ShardReplica&) = delete;

  // ---- The disk.
  // Takes over the data that an earlier process of this node has left on disk. Must be called
  // before all other functions.
  void Restore(absl::Time now, RestoredReplica restored);
  // Called when the write `number` is done (DiskWrite).
  void OnWritten(absl::Time now, uint64_t number, ReplicaEffects& out);
  void OnRead(absl::Time now, uint64_t number, const ReadImages& read, ReplicaEffects& out);
  // Reads cold actors. Only for a partial store. See ReplicaDisk.
  [[nodiscard]] OwnedRead Read(absl::Time now, DiskRead read, PendingRead::Then then,
                               ReplicaEffects& out);
  // These four are only for a durable replica. Tidy() must be called about once a second. Evict()
  // must be called after writes, reads and Release(), at a time when nobody has a pointer into the
  // store.
  void Tidy(absl::Time now, ReplicaEffects& out);
  void Checkpoint(absl::Time now, ReplicaEffects& out);
  void Release(const IdRange& range) { replica_.disk->Release(range, replica_.store); }
  void Evict(absl::FunctionRef<bool(ActorView owner)> in_use) {
    replica_.disk->Evict(replica_.store, in_use);
  }
  // `no_room` is true if the disk is full and writes wait for room.
  void SetNoRoom(absl::Time now, bool no_room);
  // If this replica is the primary and full disks prevent changes from being acknowledged, returns
  // an error message about this. Otherwise returns an empty string.
  std::string WhyNoRoom() const { return primary_ ? primary_->WhyNoRoom() : ""; }

  // Null unless this replica is elected, but damaged (P3.31).
  const Mender* mender() const { return mender_.get(); }
  void Salvage(absl::Time now, ReplicaEffects& out);  // See Mender::Salvage().

  // ---- Notes of changes, for an archiver (change_notes.h).
  void SetTakesNotes(bool takes_notes);
  size_t TrimNotes(absl::Time now, absl::Duration age);  // Returns the bytes that are left.

  // ---- Maps, messages, time. A map that is older than the newest one seen is ignored.
  void OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out);
  // A cheaper OnMap(), for a map that says the same about this shard as the version `before` did.
  // Returns false if OnMap() must be called after all.
  bool OnSameView(uint64_t before, uint64_t map_version);
  void OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                 ReplicaEffects& out);
  // Returns true if the replica has applied the batch, and the answer to its frame shall
  // acknowledge it. Otherwise the batch is an exception, and the replica may reply with a message.
  bool OnBatch(absl::Time now, const Batch& batch, ReplicaEffects& out);
  void OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt, ReplicaEffects& out);
  // `stalled` is the total time for which the event loop has been blocked since the start. Only
  // blocks of more than 50 ms count. This time does not count as silence of other replicas (P3.10).
  // After such a block, call OnStalled() before you pass in anything else.
  void OnStalled(absl::Duration stalled) {
    replica_.run_began = std::max(replica_.run_began, absl::UnixEpoch() + stalled);
  }
  void Tick(absl::Time now, absl::Duration stalled, ReplicaEffects& out);
  absl::Time NextDeadline() const {
    if (primary_) return primary_->NextDeadline();
    return mender_ ? mender_->NextDeadline() : absl::InfiniteFuture();
  }
  void SetPace(HeartbeatPace pace) { replica_.pace = pace; }
  // Called when there is a new link to `peer`, or when its health has changed. Sends `peer` a
  // heartbeat, and all messages again that it has not acknowledged.
  void OnPeerConnected(ReplicaId peer);
  // Called when the node of `peer` has left the worker's heartbeats unanswered for `silence`. Time
  // in which the event loop was blocked must not be included.
  void OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence);
  // Called with the answer to the request `id` (ReplicaEffects::confirm_read). `view` shows the
  // shard in the cluster map that a majority of the voters has confirmed.
  void OnReadConfirmed(absl::Time now, uint64_t id, const ShardView& view, ReplicaEffects& out);

  // ---- Calls by the actor layer. Only while this replica serves.
  // Returns OK, or why the call may not run now: Unavailable (not the primary, not serving yet,
  // moving), FailedPrecondition (NotEnoughReplicas), ResourceExhausted (too much is
  // unacknowledged). After each of these errors, the call can be retried, because it has not run.
  absl::Status Admit(CallKind kind) const;
  ReadTicket StartRead(absl::Time now, ReplicaEffects& out) {
    return primary_ ? primary_->StartRead(now, out) : ReadTicket();
  }
  // A faster form of StartRead() for the usual case. Returns true if the read needs no
  // confirmation. Otherwise StartRead() must be called.
  bool StartLocalRead(absl::Time now) { return serving() && primary_->StartLocalRead(now); }
  // Says that the ActorSource has changes. Returns the number of the batch that will have them.
  uint64_t MarkDirty() { return serving() ? primary_->MarkDirty() : UINT64_MAX; }
  // Returns the batch that makes this version of an actor safe. For a version of an earlier epoch,
  // that is batch 1, which brings all replicas to the same state.
  uint64_t BatchOf(Version version) const { return version.epoch == epoch() ? version.seq : 1; }
  // Says which answers may leave. Calls `now` only if this is the only in-sync replica (P3.13).
  SafePoint Safe(absl::FunctionRef<absl::Time()> now) const {
    return serving() ? primary_->Safe(now) : SafePoint();
  }
  // For a cut: no later batch than the last one becomes safe until EndHold(), as if a replica were
  // slow. So no effect of a later change leaves the shard (P6.23).
  void HoldBack() { primary_->HoldBack(); }
  std::shared_ptr<ActorStore::View> OpenView() { return replica_.OpenView(); }  // Of that batch.
  void EndHold(absl::Time now, ReplicaEffects& out) { primary_->EndHold(now, out); }
  // Begins to hand the shard over to the in-sync replica `to`. The shard stops admitting calls
  // (kStopAdmit), all changes go to the replicas, the command MovePrimary is proposed, and this
  // replica stops serving (kStop). Returns FailedPrecondition if this replica does not serve, if a
  // move is under way or has just failed, or if `to` is not in sync.
  absl::Status BeginMove(absl::Time now, ReplicaId to, ReplicaEffects& out);

  // ---- Calls by the worker.
  // Must be called at the end of each turn of the event loop. Makes a batch if there is no other
  // replica to wait for.
  void EndLoopTurn(absl::Time now, ReplicaEffects& out);
  // Calls batches(ReplicaId) for each replica that can be sent a batch, and snapshot(ReplicaId) for
  // each that can be sent a part of its snapshot.
  void ForEachUnsent(auto batches, auto snapshot) const {
    if (primary_) primary_->ForEachUnsent(batches, snapshot);
  }
  // Makes a batch if anything has changed, and adds to `rounds` the batches that its target was not
  // sent yet. A learner, which may be far behind, gets only about `learner_bytes` of them. Returns
  // true if batches are left.
  bool CollectFor(absl::Time now, Rounds& rounds, ReplicaEffects& out,
                  size_t learner_bytes = SIZE_MAX);
  // HasUnsentSnapshot() returns true if `peer` is a learner that can be sent more of its snapshot
  // now. CollectSnapshotFor() appends about `bytes` of this snapshot to `out`.
  bool HasUnsentSnapshot(ReplicaId peer) const {
    return primary_ && primary_->HasUnsentSnapshot(peer);
  }
  void CollectSnapshotFor(absl::Time now, ReplicaId peer, size_t bytes, ReplicaEffects& out);
  // The replicas to which this primary sends messages.
  std::vector<ReplicaId> Peers() const {
    return primary_ ? primary_->Peers() : std::vector<ReplicaId>();
  }

  // ---- Getters.
  bool serving() const { return primary_ && primary_->serving(); }
  // True for a serving primary with enough other replicas, all of which are in sync, and with no
  // change of the ISR or move under way. Its progress depends only on acknowledgements, so it needs
  // no EndLoopTurn().
  bool steady() const { return serving() && primary_->steady(); }
  bool dirty() const { return primary_ && primary_->dirty(); }  // From MarkDirty() to its batch.
  ShardId shard() const { return replica_.shard; }
  ReplicaId self() const { return replica_.self; }
  Epoch promised() const { return replica_.promised; }
  // The epoch in which this replica is the primary, or 0.
  Epoch epoch() const { return primary_ ? primary_->epoch() : 0; }
  const ReplicaState& state() const { return replica_; }
  const ShardView& view() const { return replica_.view; }
  // The actors as they were after the last batch.
  const ActorStore& store() const { return replica_.store; }
  Version position() const { return replica_.position; }
  // True from Restore() until this replica has been compared with another replica (P3.27).
  bool unchecked() const { return replica_.unchecked; }
  // Only for the primary. complete() returns the last committed batch: callers may get answers that
  // depend on the changes up to this batch. MayReadLocally() returns true if a read that starts now
  // can be answered without asking the voters whether this replica is still the primary.
  Version complete() const { return primary_ ? primary_->complete() : Version(); }
  bool MayReadLocally(absl::Time now) const { return serving() && primary_->MayReadLocally(now); }

 private:
  void Stop(ReplicaEffects& out);
  void LeadIfMended(absl::Time now, ReplicaEffects& out);
  void ResignIfOutdated(ReplicaEffects& out) const;
  void WriteMark(absl::Time now);
  void ReportIfUnlisted(ReplicaEffects& out) const;
  void TakeView(absl::Time now, const ShardView& view, ReplicaEffects& out);
  bool Follows(ReplicaId primary, uint64_t lineage, Epoch epoch, ReplicaEffects& out);
  void ToPrimary(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                 ReplicaEffects& out);
  void ToDisk(absl::Time now, ReplicaEffects& out);  // Moves the prepared writes to `out`.

  ReplicaState replica_;
  ActorSource& source_;
  Follower follower_{replica_};
  std::optional<Primary> primary_;
  std::unique_ptr<Mender> mender_;
  MendSource mend_source_{replica_};
  Epoch last_led_ = 0;    // This replica never begins the same epoch twice.
  Version written_mark_;  // The mark at the last WriteMark().
};

}  // namespace troupe
