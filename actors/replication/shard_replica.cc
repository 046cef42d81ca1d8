#include "troupe/actors/replication/shard_replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// Reports a long write while it is still under way. Otherwise a slow disk would be noticed only
// after several writes (P3.25).
void ReportLongWrite(const ReplicaState& replica, absl::Time now) {
  if (replica.options.health == nullptr || !replica.DiskIsBusy()) return;
  const absl::Duration age = replica.DiskOwes(now);
  if (age > replica.options.times.answer) replica.options.health->OnOwnDisk(age);
}

}  // namespace

void ShardReplica::Stop(ReplicaEffects& out) {
  if (serving()) out.serving.push_back(ServingChange::kStop);
  primary_.reset();
  mender_ = nullptr;
}

void ShardReplica::LeadIfMended(absl::Time now, ReplicaEffects& out) {
  if (!mender_ || !mender_->done()) return;
  mender_ = nullptr;
  primary_.emplace(replica_, source_, now, out);
}

void ShardReplica::Salvage(absl::Time now, ReplicaEffects& out) {
  mender_->Salvage(now);
  LeadIfMended(now, out);
  ToDisk(now, out);
}

// Resigns if the map names this replica as the primary, although some replica knows a higher epoch.
// Usually a newer map is on its way, and the command is refused. But if the disks of the voters
// were set back, no such map would ever come (P3.27).
void ShardReplica::ResignIfOutdated(ReplicaEffects& out) const {
  const ShardEntry& entry = replica_.view.entry;
  if (!replica_.on_disk() || entry.epoch >= replica_.promised) return;
  out.propose.push_back(MovePrimary{replica_.shard, entry.epoch, entry.isr_version, replica_.self,
                                    0, replica_.promised});
}
void ShardReplica::ToDisk(absl::Time now, ReplicaEffects& out) {
  if (replica_.disk.has_value()) replica_.disk->Take(replica_.RunTime(now), out);
}

// ---- The disk

void ShardReplica::Restore(absl::Time now, RestoredReplica restored) {
  // The data from the disk come first, or they would take back a promise (P3.2, P3.19).
  TROUPE_INVARIANT(replica_.promised == 0 && !primary_, replica_.shard, replica_.promised);
  // This replica may have granted read leases before the restart. It must not serve as primary
  // until they have all expired (P4.4).
  if (!Mutated(kLeadsAtOnce)) replica_.not_before = now + replica_.options.lease;
  replica_.lineage = restored.lineage;
  replica_.promised = restored.position.epoch;
  replica_.position = restored.position;
  replica_.unchecked = true;
  replica_.store = std::move(restored.store);
  replica_.disk.emplace(replica_.options.resident_bytes, std::move(restored.book),
                        restored.position, restored.changes);
  if (restored.damage) replica_.disk->SetDamage(*std::move(restored.damage));
}

void ShardReplica::OnWritten(absl::Time now, uint64_t number, ReplicaEffects& out) {
  if (!replica_.disk.has_value()) return;
  if (replica_.options.health != nullptr)
    replica_.options.health->OnOwnDisk(replica_.DiskOwes(now));
  replica_.disk->OnWritten(number);
  primary_ ? primary_->OnWritten(now, out) : follower_.OnWritten(out);
  ToDisk(now, out);
}

void ShardReplica::OnRead(absl::Time now, uint64_t number, const ReadImages& read,
                          ReplicaEffects& out) {
  replica_.disk->OnRead(now, number, read, replica_.store, out);
  LeadIfMended(now, out);
  ToDisk(now, out);
}

OwnedRead ShardReplica::Read(absl::Time now, DiskRead read, PendingRead::Then then,
                             ReplicaEffects& out) {
  OwnedRead pending = replica_.disk->Read(std::move(read), std::move(then));
  ToDisk(now, out);
  return pending;
}

// The mark reaches the disk with the next batch. If none comes, it is written by itself, because
// only a batch that is known to be acknowledged proves a fork (P3.34).
void ShardReplica::WriteMark(absl::Time now) {
  const Version mark = replica_.store.mark();
  if (!replica_.view.keeps_forks || replica_.view.nodes == 1 || replica_.unchecked) return;
  if (mark == replica_.position && std::exchange(written_mark_, mark) != mark)
    replica_.Keep(now, Updates());
}

// No primary asks a replica that the map does not list. So this one says by itself what it has,
// before it is deleted (P3.34).
void ShardReplica::ReportIfUnlisted(ReplicaEffects& out) const {
  const ShardView& view = replica_.view;
  const ShardEntry& entry = view.entry;
  if (!view.keeps_forks || view.map_version < self() || ShardView::Lists(entry, self())) return;
  if (entry.primary == 0 || replica_.store.mark() == Version()) return;
  Report report;
  report.mark = replica_.store.mark();
  report.position = replica_.position;
  const ReplicaId to = entry.primary;
  out.send.push_back({to, {shard(), entry.lineage, entry.epoch, to, to, 0, 0, std::move(report)}});
}

void ShardReplica::Tidy(absl::Time now, ReplicaEffects& out) {
  using enum ReplicaDisk::Memory;
  ReportIfUnlisted(out);
  if (replica_.no_room) return;
  WriteMark(now);
  replica_.disk->Tidy(now, replica_.store, replica_.lineage, replica_.position,
                      replica_.MemoryOf(self()) == MemoryLevel::kEnough ? kEnough : kShort);
  ToDisk(now, out);
}

void ShardReplica::Checkpoint(absl::Time now, ReplicaEffects& out) {
  replica_.disk->Checkpoint(now, replica_.store, replica_.lineage, replica_.position);
  ToDisk(now, out);
}

void ShardReplica::SetTakesNotes(bool takes_notes) {
  replica_.takes_notes = takes_notes;
  replica_.store.EndNotes();
  if (takes_notes && replica_.is_at_position) replica_.store.BeginNotes(replica_.position);
}

size_t ShardReplica::TrimNotes(absl::Time now, absl::Duration age) {
  ChangeNotes* const notes = replica_.store.notes();
  if (notes == nullptr) return 0;
  notes->Trim(now, age);
  return notes->bytes();
}

void ShardReplica::SetNoRoom(absl::Time now, bool no_room) {
  if (no_room && !replica_.no_room) replica_.no_room_since = replica_.RunTime(now);
  replica_.no_room = no_room;
}

// ---- Maps, messages, time

void ShardReplica::OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  TakeView(now, view, out);
  ToDisk(now, out);
}

bool ShardReplica::OnSameView(uint64_t before, uint64_t map_version) {
  ShardView& view = replica_.view;
  if (view.map_version != before || (view.entry.primary == self() && !serving())) return false;
  view.map_version = map_version;
  return true;
}

void ShardReplica::TakeView(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  if (view.map_version <= replica_.view.map_version) return;
  replica_.view = view;
  const ShardEntry& entry = replica_.view.entry;
  replica_.Promise(entry.lineage, entry.epoch);
  if (replica_.disk.has_value()) replica_.disk->changes().SetWanted(view.lacks_replica);
  if (entry.no_wait != 0) replica_.grants.Void(entry.no_wait, entry.epoch);
  bool leader = entry.primary == replica_.self && view.self_up;
  if (mender_ && leader && entry.epoch == mender_->epoch()) {
    mender_->Tick(now, out);
    return LeadIfMended(now, out);
  }
  mender_ = nullptr;
  if (primary_) {
    const bool same = entry.epoch == primary_->epoch();
    if (leader && (same || Mutated(kSameEpochGoesOn))) {
      primary_->OnMap(now, out);
      return;
    }
    // Stop serving. If the epoch is higher, there was a new election, so this replica must begin
    // again even if it was elected again (P3.9).
    Stop(out);
  }
  if (leader) ResignIfOutdated(out);
  if (!leader || entry.epoch < replica_.promised || entry.epoch <= last_led_) return;
  // A replica leads only the newest epoch that it knows, and no other epoch beside it (P3.2).
  TROUPE_INVARIANT(entry.epoch == replica_.promised && !primary_, entry.epoch, replica_.promised);
  last_led_ = entry.epoch;
  if (replica_.damaged()) {
    mender_ = std::make_unique<Mender>(replica_);
    mender_->Tick(now, out);
    return LeadIfMended(now, out);
  }
  primary_.emplace(replica_, source_, now, out);
}

void ShardReplica::OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                             ReplicaEffects& out) {
  ReportLongWrite(replica_, now);
  // A message is only for the process that it names, not for a later process of the same node
  // (P3.2).
  if (message.shard != replica_.shard) return;
  if (message.target != replica_.self && !Mutated(kAnyTarget)) return;
  if (message.is_from_primary()) {
    if (message.primary == from && Follows(from, message.lineage, message.epoch, out)) {
      std::holds_alternative<MendRequest>(message.body) ? mend_source_.OnRequest(now, message, out)
                                                        : follower_.OnMessage(now, message, out);
    }
  } else if (message.primary == replica_.self) {
    ToPrimary(now, from, message, out);
  }
  ToDisk(now, out);
}

bool ShardReplica::OnBatch(absl::Time now, const Batch& batch, ReplicaEffects& out) {
  ReportLongWrite(replica_, now);
  if (batch.target != replica_.self && !Mutated(kAnyTarget)) return false;
  const bool counts = Follows(batch.primary, batch.head.lineage, batch.head.epoch, out) &&
                      follower_.OnBatch(now, batch, out);
  ToDisk(now, out);
  return counts;
}

void ShardReplica::OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt,
                             ReplicaEffects& out) {
  ReportLongWrite(replica_, now);
  // A receipt causes no write and no read, so there is nothing for ToDisk().
  if (primary_ && receipt.epoch == primary_->epoch()) primary_->OnReceipt(now, from, receipt, out);
}

// Called for each message and batch of a primary. Returns true if this replica takes it.
bool ShardReplica::Follows(ReplicaId primary, uint64_t lineage, Epoch epoch, ReplicaEffects& out) {
  // If this replica's cluster map is older than the join of this process, ignore the message
  // (P4.4). The two can be compared because the id of a process (`replica_.self`) is the version of
  // the map in which it joined.
  if (replica_.view.map_version < replica_.self && !Mutated(kEarlyForOwnMap)) return false;
  if (epoch < replica_.promised) {
    const Reject reject{replica_.promised};
    out.send.push_back({primary, {replica_.shard, lineage, epoch, primary, primary, 0, 0, reject}});
    return false;
  }
  if (epoch > replica_.promised) Stop(out);
  replica_.Promise(lineage, epoch);
  return !primary_ && !mender_;
}

void ShardReplica::ToPrimary(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                             ReplicaEffects& out) {
  if (mender_ && message.epoch == mender_->epoch()) {
    const auto* reject = std::get_if<Reject>(&message.body);
    if (reject == nullptr || reject->promised <= message.epoch) {
      mender_->OnMessage(now, from, message, out);
      return LeadIfMended(now, out);
    }
    replica_.promised = std::max(replica_.promised, reject->promised);
    Stop(out);
    return ResignIfOutdated(out);
  }
  if (!primary_ || message.epoch != primary_->epoch()) return;
  if (const auto* ack = std::get_if<Ack>(&message.body)) primary_->OnAck(now, from, *ack, out);
  if (const auto* report = std::get_if<Report>(&message.body)) {
    primary_->OnReport(now, from, *report, out);
  }
  if (const auto* reject = std::get_if<Reject>(&message.body)) {
    if (reject->promised <= primary_->epoch()) return;
    replica_.promised = std::max(replica_.promised, reject->promised);
    Stop(out);  // Stop at once (P3.2). The next map names the new primary.
    ResignIfOutdated(out);
  }
}

void ShardReplica::Tick(absl::Time now, absl::Duration stalled, ReplicaEffects& out) {
  OnStalled(stalled);
  ReportLongWrite(replica_, now);
  if (primary_) primary_->Tick(now, out);
  if (mender_) mender_->Tick(now, out);
  LeadIfMended(now, out);
  ToDisk(now, out);
}

void ShardReplica::OnPeerConnected(ReplicaId peer) {
  if (primary_) primary_->OnPeerConnected(peer);
}

void ShardReplica::OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence) {
  if (serving()) primary_->OnPeerSilent(now, peer, silence);
}

void ShardReplica::OnReadConfirmed(absl::Time now, uint64_t id, const ShardView& view,
                                   ReplicaEffects& out) {
  OnMap(now, view, out);
  if (!primary_) return;
  bool shows_us = view.entry.primary == replica_.self && view.entry.epoch == primary_->epoch();
  if (shows_us) primary_->OnReadConfirmed(now, id, out);
  ToDisk(now, out);
}

// ---- Calls by the actor layer

absl::Status ShardReplica::Admit(CallKind kind) const {
  if (primary_) return primary_->Admit(kind);
  if (mender_) {
    return absl::UnavailableError(absl::StrCat(
        "shard ", replica_.shard,
        mender_->stuck()
            ? " has records that are damaged on all its running nodes: see `troupe salvage`"
            : " is being repaired after damage to a disk"));
  }
  return absl::UnavailableError(absl::StrCat("shard ", replica_.shard, " is led by replica ",
                                             replica_.view.entry.primary, ", not by ",
                                             replica_.self));
}

absl::Status ShardReplica::BeginMove(absl::Time now, ReplicaId to, ReplicaEffects& out) {
  if (!primary_) return Admit(CallKind::kMutating);
  return primary_->BeginMove(now, to, out);
}

// ---- Calls by the worker

void ShardReplica::EndLoopTurn(absl::Time now, ReplicaEffects& out) {
  if (primary_) primary_->EndLoopTurn(now, out);
  ToDisk(now, out);
}

bool ShardReplica::CollectFor(absl::Time now, Rounds& rounds, ReplicaEffects& out,
                              size_t learner_bytes) {
  const bool more = primary_ && primary_->CollectFor(now, rounds, learner_bytes);
  ToDisk(now, out);
  return more;
}

void ShardReplica::CollectSnapshotFor(absl::Time now, ReplicaId peer, size_t bytes,
                                      ReplicaEffects& out) {
  if (primary_) primary_->CollectSnapshotFor(now, peer, bytes, out);
  ToDisk(now, out);
}

}  // namespace troupe
