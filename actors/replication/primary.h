// Primary: a replica of a shard that is the primary during one epoch. Part of ShardReplica.
//
// Does no I/O and reads no clock. A new one is created for each epoch (docs/protocol.md P3.9).
// First the primary asks the in-sync replicas (the ISR) for their versions of the actors
// (kCollecting). Then it brings all these replicas to the same state, and waits until old read
// leases have ended (kReconciling). Then it serves calls (kServing).
//
// An answer is sent when two conditions hold in the newest map at that moment (P3.5). First, all
// in-sync replicas have the batch with the changes of the call, and so have all replicas that a
// pending AlterIsr command would add. Second, at least min_isr replicas are in sync.
//
// Primary makes the batches, sends them to the other replicas, and says which are safe. Its parts
// do the rest:
//   InSyncReplicas     decides which replicas should be in sync
//   Handover           moves the role of primary to another replica
//   ReadConfirmations  asks the voters whether this replica is still the primary
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/handover.h"
#include "troupe/actors/replication/held_answers.h"
#include "troupe/actors/replication/history_gaps.h"
#include "troupe/actors/replication/in_sync_replicas.h"
#include "troupe/actors/replication/led_epoch.h"
#include "troupe/actors/replication/peer.h"
#include "troupe/actors/replication/read_confirmations.h"
#include "troupe/actors/replication/replica_state.h"
#include "troupe/actors/replication/rounds.h"

namespace troupe {

class Primary {
 public:
  // Begins the newest epoch of the shard, in which replica.view shows this replica as the primary.
  Primary(ReplicaState& replica, ActorSource& source, absl::Time now, ReplicaEffects& out);
  Primary(const Primary&) = delete;
  Primary& operator=(const Primary&) = delete;

  // Called when replica.view has changed to a newer map, which still names this replica as the
  // primary of this epoch.
  void OnMap(absl::Time now, ReplicaEffects& out);
  void OnAck(absl::Time now, ReplicaId from, const Ack& ack, ReplicaEffects& out);
  void OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt, ReplicaEffects& out);
  void OnReport(absl::Time now, ReplicaId from, const Report& report, ReplicaEffects& out);
  void OnReadConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out);
  void OnWritten(absl::Time now, ReplicaEffects& out) { Progress(now, out); }
  void OnPeerConnected(ReplicaId peer);
  void OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence);
  void Tick(absl::Time now, ReplicaEffects& out);
  absl::Time NextDeadline() const;

  // ShardReplica explains the functions that it passes on to this class.
  absl::Status Admit(CallKind kind) const;
  // If no change can be acknowledged because disks are full, returns an error message about this.
  // Otherwise returns an empty string.
  std::string WhyNoRoom() const;
  bool StartLocalRead(absl::Time now) {
    confirmations_.NoteRead(now);
    return MayReadLocally(now);
  }
  ReadTicket StartRead(absl::Time now, ReplicaEffects& out);
  uint64_t MarkDirty() {
    dirty_ = true;
    return NextVersion().seq;
  }
  SafePoint Safe(absl::FunctionRef<absl::Time()> now) const {
    const bool may_answer = !confirmations_.IsSole() || confirmations_.MayAnswer(now());
    return may_answer ? SafePoint{led_.complete, confirmations_.confirmed()} : SafePoint();
  }
  void HoldBack();
  void EndHold(absl::Time now, ReplicaEffects& out);
  absl::Status BeginMove(absl::Time now, ReplicaId to, ReplicaEffects& out);

  void EndLoopTurn(absl::Time now, ReplicaEffects& out);
  void ForEachUnsent(auto batches, auto snapshot) const {
    for (const auto& [id, peer] : peers_) {
      if (HasUnsent(peer)) batches(id);
      if (peer.stage == Peer::Stage::kSnapshot && HasUnsentSnapshot(id)) snapshot(id);
    }
  }
  bool CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes);
  bool HasUnsentSnapshot(ReplicaId peer) const;
  void CollectSnapshotFor(absl::Time now, ReplicaId peer, size_t bytes, ReplicaEffects& out);
  std::vector<ReplicaId> Peers() const;

  Epoch epoch() const { return led_.epoch; }
  bool serving() const { return led_.serving(); }
  bool dirty() const { return dirty_; }
  bool steady() const;  // See ShardReplica::steady().
  // Returns the last batch that all in-sync replicas have. Answers may depend on the changes up to
  // this batch. `seq` is 0 if there is no such batch yet.
  Version complete() const { return {led_.epoch, led_.complete}; }
  // Returns true if a read that starts now can be answered without asking the voters whether this
  // replica is still the primary (P4.2, P3.14).
  bool MayReadLocally(absl::Time now) const;

 private:
  const ShardEntry& entry() const { return replica_.view.entry; }

  // ---- Reconciliation, batches, and which of them are safe
  void Progress(absl::Time now, ReplicaEffects& out);
  void TryReconcile(absl::Time now, ReplicaEffects& out);
  void NoteGap(absl::Time now, RecycledString& batch);
  bool ReadReported(const std::vector<ReplicaReport>& reports);
  bool Leased(absl::Time now) const;
  void Cut(absl::Time now, const std::vector<Report::Entry>& restamp = {});
  Version NextVersion() const { return {led_.epoch, led_.log.newest() + 1}; }
  void Write(absl::Time now, const ActorId& actor, ActorChange&& change, RecycledString& batch);
  void EndBatch(absl::Time now);
  void PlanIsr(absl::Time now, ReplicaEffects& out);
  void PlanMove(absl::Time now, ReplicaEffects& out);

  // ---- Messages to the other replicas, and their answers
  void SyncPeers();
  void BeginLearners();
  bool HasMemoryToLearn(ReplicaId learner) const;
  std::optional<HistoryGap> FindFork(const Report& report) const;
  bool HoldsFork(ReplicaId from, Peer& peer, const Report& report, ReplicaEffects& out);
  void StartLearner(absl::Time now, Peer& peer);
  void BeginSnapshot(absl::Time now, Peer& peer, std::vector<IdRange> ranges);
  void ReadForLearner(Peer& peer);
  void TakePosition(absl::Time now, ReplicaId from, Peer& peer, Version position,
                    ReplicaEffects& out);
  void NoteAcked(absl::Time now, Peer& peer, uint64_t seq);
  void TrimLog();
  bool HasUnsent(const Peer& peer) const {
    return peer.stage == Peer::Stage::kStreaming && (dirty_ || peer.sent < led_.log.newest());
  }
  ReplicaMessage Make(absl::Time now, ReplicaId to, ReplicaBody body) const;
  void Send(absl::Time now, ReplicaId to, Peer& peer, ReplicaBody body, ReplicaEffects& out);
  bool WantsShortLease(absl::Time now, ReplicaId from) const;
  bool Rests(const Peer& peer) const;
  absl::Time NextHeartbeat(ReplicaId id, const Peer& peer) const;
  void TickPeers(absl::Time now, ReplicaEffects& out);
  void TakeLease(absl::Time now, Peer& peer, const Ack& ack, ReplicaEffects& out);

  ReplicaState& replica_;
  ActorSource& source_;
  LedEpoch led_;
  std::map<ReplicaId, Peer> peers_;  // All other replicas: ISR, ELR and learners.
  uint64_t last_request_ = 0;        // The number of the newest ReportRequest.
  bool dirty_ = false;               // The source may have changes that are in no batch.
  // The read of the cold actors that the in-sync replicas have reported.
  OwnedRead reading_;
  InSyncReplicas in_sync_;
  Handover handover_;
  ReadConfirmations confirmations_;
  absl::Time planned_ = absl::InfinitePast();  // When PlanIsr() last ran.
};

}  // namespace troupe
