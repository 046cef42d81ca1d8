#include "troupe/actors/replication/follower.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/replication/reconciliation.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {

void Follower::EnterEpoch(Epoch epoch, ReplicaId primary) {
  epoch_ = epoch;
  primary_ = primary;
  mode_ = replica_.damaged() ? Mode::kLost : Mode::kIdle;
  seq_ = synced_at_ = request_ = assembling_ = 0;
  DropReads();
  std::string().swap(deferred_);
  next_chunk_ = stored_chunks_ = 0;
}

void Follower::OnMessage(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out) {
  // A replica hears only the primary of the newest epoch that it knows (P3.2).
  TROUPE_INVARIANT(message.epoch == replica_.promised, message.epoch, replica_.promised);
  if (message.epoch > epoch_) EnterEpoch(message.epoch, message.primary);
  if (const auto* request = std::get_if<ReportRequest>(&message.body)) {
    OnReportRequest(message, *request, out);
    return;
  }
  if (const auto* snapshot = std::get_if<Snapshot>(&message.body))
    OnSnapshot(now, message, *snapshot, out);
  TakeMark(message.mark);
  Acknowledge(now, message, out);
}

bool Follower::OnBatch(absl::Time now, const Batch& batch, ReplicaEffects& out) {
  const BatchHead& head = batch.head;
  // A replica takes batches only from the primary of the newest epoch that it knows (P3.2).
  TROUPE_INVARIANT(head.epoch == replica_.promised, head.epoch, replica_.promised);
  if (head.epoch > epoch_) EnterEpoch(head.epoch, batch.primary);
  const bool applied = Receive(now, batch);
  TakeMark(head.mark);
  // The answer to the frame can speak for this replica only if the primary is right about it.
  const bool as_expected = head.request == request_ && (head.durable != 0) == replica_.on_disk();
  if (applied && batch.answered && as_expected) return true;
  Acknowledge(now, Envelope(batch.stamp), out);
  if (applied) AcknowledgeAfterFlush(out);
  return false;
}

void Follower::TakeMark(uint64_t mark) {
  if (mode_ == Mode::kSynced) replica_.store.RaiseMark({epoch_, std::min(mark, seq_)});
}

void Follower::OnReportRequest(const ReplicaMessage& message, const ReportRequest& request,
                               ReplicaEffects& out) {
  bool again = request.request == request_;
  if (request.request < request_) return;
  if (request.scope != ReportRequest::Scope::kAboveMark) {
    // The primary has retried an old request. This replica has already answered it, and has then
    // got the whole snapshot. So ignore the request.
    if (again && mode_ != Mode::kLearning) return;
    // Also ignore a retried request if this replica already has a part of the snapshot. The primary
    // sends the snapshot only after it has got this replica's report, so it does not need the
    // report again.
    if (again && (next_chunk_ > 0 || reading_ != nullptr)) return;
    DropReads();
    mode_ = Mode::kLearning;
    next_chunk_ = stored_chunks_ = 0;
    assembling_ = 0;
    std::string().swap(deferred_);
  } else {
    // The primary heeds kLost only in an answer to its request.
    if (replica_.damaged() && mode_ == Mode::kLost) request_ = request.request;
    // From now on, the data of this replica do not change until the primary's first batch arrives
    // (P3.9).
    if (mode_ != Mode::kIdle && mode_ != Mode::kReported) return;
    mode_ = Mode::kReported;
  }
  request_ = request.request;
  if (request.scope == ReportRequest::Scope::kAll) return ReportAll(message, out);
  SendReport(message, replica_.store.ListAboveMark(), out);
}

void Follower::ReportAll(const ReplicaMessage& message, ReplicaEffects& out) {
  const auto again = [this, message](absl::Time, const ReadImages&, ReplicaEffects& later) {
    ReportAll(message, later);
  };
  const auto entries = replica_.ListAll(reading_, again);
  if (!entries) return;
  reading_ = nullptr;
  if (epoch_ == replica_.promised) SendReport(message, *entries, out);
}

void Follower::SendReport(const ReplicaMessage& message, const std::vector<Report::Entry>& entries,
                          ReplicaEffects& out) {
  // Without a mark, the primary compares all versions (P3.30).
  const Version mark = replica_.damaged() ? Version() : replica_.store.mark();
  for (Report& report : ReportInChunks(request_, mark, entries)) {
    report.position = replica_.position;
    out.send.push_back({message.primary, message.Reply(std::move(report))});
  }
}

// Returns true if the batch is now applied, and was not before.
bool Follower::Receive(absl::Time now, const Batch& batch) {
  if (replica_.DiskIsFull()) return false;            // The primary will send the batch again.
  if (replica_.on_disk()) TakeMark(batch.head.mark);  // So that the batch takes it to the disk.
  const uint64_t seq = batch.head.seq;
  bool reconciliation = mode_ == Mode::kReported && seq == 1;
  bool next = mode_ == Mode::kSynced && seq == seq_ + 1 + put_off_.size();
  if (!reconciliation && !next) return false;
  if (batch.head.chunks == 1 && batch.head.chunk == 0)
    return TakeOrPutOff(now, seq, Updates::Unchecked(batch.updates));
  if (!Assemble(batch)) return false;
  size_t bytes = 0;
  for (const auto& [chunk, part] : parts_) bytes += part.size();
  std::string whole;
  whole.reserve(bytes);
  for (; !parts_.empty(); parts_.erase(parts_.begin())) whole += parts_.begin()->second;
  assembling_ = 0;
  return TakeOrPutOff(now, seq, Updates(std::move(whole)));
}

// Applies the batch, unless it or an earlier one must wait for a read of the disk. No more batches
// wait than the primary may leave unacknowledged. It sends the others again.
bool Follower::TakeOrPutOff(absl::Time now, uint64_t seq, const Updates& updates) {
  if (put_off_.empty() && !ReadBases(updates)) return Take(now, seq, updates);
  if (put_off_.size() < replica_.options.unacknowledged_batches_max)
    put_off_.push_back(updates.Owned());
  return false;
}

// Begins to read the cold actors to which the deltas in `updates` apply. Returns false if there are
// none.
bool Follower::ReadBases(const Updates& updates) {
  if (!replica_.store.partial()) return false;
  DiskRead read{.urgent = true};
  for (const ActorUpdate& update : updates) {
    if (update.kind == ActorUpdate::Kind::kDelta && !IsShardsOwn(update.actor))
      read.ranges.push_back(IdRange::Only(update.actor));
  }
  reading_ = replica_.ReadIfCold(
      std::move(read),
      [this](absl::Time now, auto&&, ReplicaEffects& out) { TakePutOff(now, out); });
  return reading_ != nullptr;
}

// Applies the waiting batches, up to the next one that needs a read.
void Follower::TakePutOff(absl::Time now, ReplicaEffects& out) {
  reading_ = nullptr;
  do {
    if (epoch_ != replica_.promised || mode_ != Mode::kSynced) return DropReads();
    Take(now, seq_ + 1, put_off_.front());
    put_off_.pop_front();
  } while (!put_off_.empty() && !ReadBases(put_off_.front()));
  AcknowledgeAfterFlush(out);
}

void Follower::DropReads() {
  reading_ = nullptr;
  put_off_.clear();
}

// Keeps one chunk. Returns true if all chunks of the batch have arrived. The number of chunks has
// no limit here, because a shard could never begin to serve if a replica refused the first batch of
// its primary. The primary has the whole batch in memory, too.
bool Follower::Assemble(const Batch& batch) {
  const BatchHead& head = batch.head;
  if (head.chunk >= head.chunks) return false;
  if (assembling_ != head.seq || chunks_ != head.chunks) {
    assembling_ = head.seq;
    chunks_ = head.chunks;
    parts_.clear();
  }
  parts_[head.chunk] = batch.updates;
  return parts_.size() == chunks_ || Mutated(kPartOfBatch);
}

bool Follower::Take(absl::Time now, uint64_t seq, const Updates& updates) {
  // Once a replica knows of a newer epoch, the new primary may have its report, so no batch of an
  // older epoch may change its data (P3.9).
  TROUPE_INVARIANT(epoch_ == replica_.promised, epoch_, replica_.promised);
  // A replica applies the batches of an epoch in order and without a gap, beginning after its
  // report or its snapshot (P3.3).
  TROUPE_INVARIANT(mode_ == Mode::kReported || mode_ == Mode::kSynced, mode_);
  TROUPE_INVARIANT(seq == seq_ + 1, seq, seq_);
  const Version version{epoch_, seq};
  if (!replica_.store.ApplyBatch(now, version, updates)) {
    mode_ = Mode::kLost;
    return false;
  }
  if (mode_ != Mode::kSynced) synced_at_ = seq;
  mode_ = Mode::kSynced;
  seq_ = seq;
  replica_.MoveTo(version);
  replica_.Keep(now, updates);
  return true;
}

void Follower::OnSnapshot(absl::Time now, const ReplicaMessage& message, const Snapshot& snapshot,
                          ReplicaEffects& out) {
  if (mode_ != Mode::kLearning || snapshot.request != request_ || snapshot.chunk != next_chunk_) {
    return;
  }
  if (replica_.DiskIsFull()) return;
  // No batch from before the snapshot may be applied after it (P3.8).
  TROUPE_INVARIANT(put_off_.empty(), put_off_.size());
  replica_.LeavePosition();
  // Do not delete this replica's old data when a snapshot begins: if all other replicas fail while
  // this one is catching up, it may be elected primary and then needs that data. Instead, replace
  // each actor only when a newer version of it arrives.
  std::string for_disk;
  const auto acknowledged = [&](const ActorUpdate& update) {
    return update.version <= snapshot.mark ||
           (message.mark > 0 && update.version <= Version{epoch_, message.mark});
  };
  const auto take = [&](const ActorUpdate& update) {
    // A durable learner need not hold acknowledged actors in memory until the snapshot ends.
    const bool taken = (replica_.disk && acknowledged(update)
                            ? replica_.store.ApplyAcknowledged(now, update)
                            : replica_.store.Apply(now, update)) == ActorStore::Outcome::kApplied;
    if (taken && replica_.on_disk()) update.AppendTo(for_disk);
  };
  // This replica may be elected primary when it has only a part of the snapshot. It must then not
  // have one actor's change without another actor's change that caused it (P6.24). So changes that
  // the in-sync replicas have not acknowledged yet are held back, and applied all at once with the
  // last chunk. A replica that has never received a batch cannot be elected, so it holds nothing
  // back.
  const bool defers = replica_.position != Version() && !Mutated(kSnapshotInParts);
  for (const ActorUpdate& update : snapshot.updates) {
    if (update.kind == ActorUpdate::Kind::kDelta) continue;
    if (defers && !acknowledged(update)) {
      update.AppendTo(deferred_);
    } else {
      take(update);
    }
  }
  ++next_chunk_;
  if (snapshot.last) {
    for (const ActorUpdate& update : Updates(std::exchange(deferred_, {}))) take(update);
    mode_ = Mode::kSynced;
    seq_ = synced_at_ = snapshot.seq;
    replica_.MoveTo({epoch_, seq_});
    if (replica_.disk) replica_.disk->changes().OnSnapshot(replica_.position);
    if (replica_.disk) replica_.disk->OnMended();
  }
  replica_.Keep(now, Updates(std::move(for_disk)));
  if (replica_.disk && !replica_.no_room)
    replica_.disk->OnChunk(now, replica_.store, replica_.lineage, replica_.position);
  RaiseStoredChunks();
  if (snapshot.last) AcknowledgeAfterFlush(out);
}

// For each checkpoint that waits for the record store, a learner leaves one chunk unacknowledged.
// So a snapshot comes no faster than it leaves the memory again (P3.8). Returns true if more chunks
// may be acknowledged than before.
bool Follower::RaiseStoredChunks() {
  const bool waits = mode_ == Mode::kLearning && replica_.disk.has_value();
  const size_t unstored = waits ? replica_.disk->begun_checkpoints() : 0;
  if (stored_chunks_ + unstored >= next_chunk_) return false;
  stored_chunks_ = next_chunk_ - static_cast<uint32_t>(unstored);
  return true;
}

void Follower::OnWritten(ReplicaEffects& out) {
  if (mode_ != Mode::kLearning || epoch_ != replica_.promised || !RaiseStoredChunks()) return;
  out.send.push_back({primary_, UnaskedAck()});
}

// Builds an acknowledgement of the batches up to `kept`. In a durable shard, a batch counts only
// once it is on disk. The replica counts as in sync only once the batch or snapshot that brought it
// in sync is on disk (P3.19).
Ack Follower::WhatItHas(uint64_t kept) const {
  Ack ack;
  if (mode_ == Mode::kSynced && kept >= synced_at_) {
    ack.sync = SyncState::kSynced;
    ack.seq = kept;
  }
  if (mode_ == Mode::kSynced) ack.taken = seq_;
  if (mode_ == Mode::kLost) ack.sync = SyncState::kLost;
  ack.position = replica_.position;
  ack.request = request_;
  ack.next_chunk = stored_chunks_;
  return ack;
}

// Returns a heartbeat of the present primary that asks for no lease, for a reply without a message.
ReplicaMessage Follower::Envelope(int64_t stamp) const {
  return {.shard = replica_.shard,
          .lineage = replica_.lineage,
          .epoch = epoch_,
          .primary = primary_,
          .stamp = stamp,
          .body = Heartbeat{},
          .no_lease = true};
}

// Returns an acknowledgement of all batches taken so far, which answers no message.
ReplicaMessage Follower::UnaskedAck() const {
  Ack ack = WhatItHas(seq_);
  ack.echo = INT64_MAX;
  ack.no_lease = true;
  return Envelope(0).Reply(ack);
}

// Acknowledges what a durable replica has just applied, if no answer to a frame will do that.
// Otherwise the primary would learn of the write only by its next heartbeat.
void Follower::AcknowledgeAfterFlush(ReplicaEffects& out) {
  if (!replica_.on_disk() || mode_ != Mode::kSynced) return;
  out.send.push_back({.to = primary_, .message = UnaskedAck(), .after_flush = true});
}

void Follower::Acknowledge(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out) {
  Ack ack = WhatItHas(replica_.Kept(epoch_, seq_));
  // Only the primary of the newest epoch gets acknowledgements and leases (P3.2, P4.3).
  TROUPE_INVARIANT(message.epoch == replica_.promised, message.epoch, replica_.promised);
  // A durable replica acknowledges only batches that would survive a loss of power (P3.19).
  TROUPE_INVARIANT(
      !replica_.on_disk() || ack.seq == 0 || (Version{epoch_, ack.seq}) <= replica_.disk->written(),
      epoch_, ack.seq);
  ack.no_room = replica_.no_room;
  if (replica_.DiskIsBusy()) ack.disk_owes_ms = absl::ToInt64Milliseconds(replica_.DiskOwes(now));
  ack.echo = message.stamp;
  ack.map_version = replica_.view.map_version;
  ack.no_lease = message.no_lease;
  ack.short_lease = message.short_lease;
  if (!ack.no_lease) {
    const LeaseTimes& lease = ack.short_lease ? replica_.short_lease : replica_.long_lease;
    replica_.grants.Note(now, message.primary, message.epoch, now + lease.granted);
  }
  out.send.push_back({message.primary, message.Reply(ack)});
}

}  // namespace troupe
