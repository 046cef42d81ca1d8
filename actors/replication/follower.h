// Follower: a replica of a shard that gets all changes from the primary. It is either an in-sync
// replica, or a learner, which is still catching up. Part of ShardReplica.
//
// Does no I/O and reads no clock. Each epoch begins in the mode kIdle:
//
//   in sync (P3.9):  kIdle --report--> kReported --batch 1--> kSynced
//   learner (P3.8):  any mode --report--> kLearning --last chunk of a snapshot--> kSynced
//
// In kSynced, the replica applies the batches in order. If one does not fit its data, it enters
// kLost, and applies no more batches of this epoch unless it catches up as a learner. Updates only
// replace older versions by newer ones (P3.3). A damaged replica begins each epoch in kLost, and is
// whole again after a snapshot (P3.31).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/replica_frame.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

class Follower {
 public:
  explicit Follower(ReplicaState& replica) : replica_(replica) {}

  // These two must be given only what comes from the primary of the newest epoch that this replica
  // knows. ShardReplica::OnBatch() explains the result.
  void OnMessage(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out);
  bool OnBatch(absl::Time now, const Batch& batch, ReplicaEffects& out);
  void OnWritten(ReplicaEffects& out);  // Called when a write to the disk is done.

 private:
  enum class Mode : uint8_t { kIdle, kReported, kLearning, kSynced, kLost };

  void EnterEpoch(Epoch epoch, ReplicaId primary);
  bool Receive(absl::Time now, const Batch& batch);
  void TakeMark(uint64_t mark);
  void OnReportRequest(const ReplicaMessage& message, const ReportRequest& request,
                       ReplicaEffects& out);
  void OnSnapshot(absl::Time now, const ReplicaMessage& message, const Snapshot& snapshot,
                  ReplicaEffects& out);
  void ReportAll(const ReplicaMessage& message, ReplicaEffects& out);
  void SendReport(const ReplicaMessage& message, const std::vector<Report::Entry>& entries,
                  ReplicaEffects& out);
  bool TakeOrPutOff(absl::Time now, uint64_t seq, const Updates& updates);
  bool ReadBases(const Updates& updates);
  void TakePutOff(absl::Time now, ReplicaEffects& out);
  void DropReads();
  bool Assemble(const Batch& batch);
  bool Take(absl::Time now, uint64_t seq, const Updates& updates);
  void Acknowledge(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out);
  void AcknowledgeAfterFlush(ReplicaEffects& out);
  bool RaiseStoredChunks();
  Ack WhatItHas(uint64_t kept) const;
  ReplicaMessage Envelope(int64_t stamp) const;
  ReplicaMessage UnaskedAck() const;

  ReplicaState& replica_;
  Epoch epoch_ = 0;
  ReplicaId primary_ = 0;  // Of that epoch.
  Mode mode_ = Mode::kIdle;
  uint64_t seq_ = 0;         // In mode kSynced: the last batch that this replica has.
  uint64_t synced_at_ = 0;   // The batch with which the replica entered mode kSynced.
  uint64_t request_ = 0;     // Number of the newest ReportRequest of the epoch.
  uint32_t next_chunk_ = 0;  // The snapshot chunk that a learner needs next.
  // The chunks below this one are acknowledged. The others wait for the record store.
  uint32_t stored_chunks_ = 0;
  uint64_t assembling_ = 0;  // The batch whose chunks are collected in parts_, or 0.
  uint32_t chunks_ = 0;      // How many chunks that batch has.
  std::map<uint32_t, std::string> parts_;
  // While this replica catches up from a snapshot: the updates that are not acknowledged yet. They
  // are applied together, when the last chunk arrives (P6.24).
  std::string deferred_;
  // The pending read of the disk: of all versions for a report, or of the bases of deltas.
  OwnedRead reading_;
  // The batches after seq_. They wait while the disk reads the actors that the first one changes
  // (P3.29).
  std::deque<Updates> put_off_;
};

}  // namespace troupe
