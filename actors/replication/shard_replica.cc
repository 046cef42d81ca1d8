#include "troupe/actors/replication/shard_replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/restored_copy.h"

namespace troupe {
namespace {

// A write that takes long counts before it is done, or a slow disk would be noticed only after
// several writes (P3.25).
void ReportLongWrite(const CopyState& copy, absl::Time now) {
  if (copy.options.health == nullptr || !copy.DiskIsBusy()) return;
  const absl::Duration age = copy.DiskOwes(now);
  if (age > copy.options.times.answer) copy.options.health->OnOwnDisk(age);
}

}  // namespace

void ShardReplica::Stop(ReplicaEffects& out) {
  if (serving()) out.serving.push_back(ServingChange::kStop);
  primary_.reset();
}
// The map names this copy as primary, but some copy knows a higher epoch. Usually a newer map is
// on its way, and the command is refused. If voters were set back, none would ever come (P3.27).
void ShardReplica::ResignIfOutdated(ReplicaEffects& out) const {
  const ShardEntry& entry = copy_.view.entry;
  if (!copy_.on_disk() || entry.epoch >= copy_.promised) return;
  out.propose.push_back(
      MovePrimary{copy_.shard, entry.epoch, entry.isr_version, copy_.self, 0, copy_.promised});
}
void ShardReplica::ToDisk(absl::Time now, ReplicaEffects& out) {
  if (copy_.disk.has_value()) copy_.disk->Take(copy_.RunTime(now), out);
}

// ---- The disk

void ShardReplica::Restore(absl::Time now, RestoredCopy restored) {
  // This copy may have granted read leases before the restart. It must not serve as primary until
  // they have all expired (P4.4).
  if (!copy_.mutations.leads_at_once) copy_.not_before = now + copy_.options.lease;
  copy_.lineage = restored.lineage;
  copy_.promised = restored.position.epoch;
  copy_.position = restored.position;
  copy_.unchecked = true;
  copy_.store = std::move(restored.store);
  copy_.disk.emplace(copy_.options.resident_bytes, std::move(restored.book), restored.position,
                     restored.changes);
}

void ShardReplica::OnWritten(absl::Time now, uint64_t number, ReplicaEffects& out) {
  if (!copy_.disk.has_value()) return;
  if (copy_.options.health != nullptr) copy_.options.health->OnOwnDisk(copy_.DiskOwes(now));
  copy_.disk->OnWritten(number);
  if (primary_) {
    primary_->OnWritten(now, out);
  } else {
    backup_.OnWritten(now, out);
  }
  ToDisk(now, out);
}

void ShardReplica::OnRead(absl::Time now, uint64_t number, const ReadImages& read,
                          ReplicaEffects& out) {
  copy_.disk->OnRead(now, number, read, copy_.store, out);
  ToDisk(now, out);
}

OwnedRead ShardReplica::Read(absl::Time now, DiskRead read, PendingRead::Then then,
                             ReplicaEffects& out) {
  OwnedRead pending = copy_.disk->Read(std::move(read), std::move(then));
  ToDisk(now, out);
  return pending;
}

void ShardReplica::Tidy(absl::Time now, ReplicaEffects& out) {
  using enum CopyDisk::Memory;
  if (copy_.no_room) return;
  copy_.disk->Tidy(now, copy_.store, copy_.lineage, copy_.position,
                   copy_.MemoryOf(self()) == MemoryLevel::kEnough ? kEnough : kShort);
  ToDisk(now, out);
}

void ShardReplica::Checkpoint(absl::Time now, ReplicaEffects& out) {
  copy_.disk->Checkpoint(now, copy_.store, copy_.lineage, copy_.position);
  ToDisk(now, out);
}

void ShardReplica::SetNoRoom(absl::Time now, bool no_room) {
  if (no_room && !copy_.no_room) copy_.no_room_since = copy_.RunTime(now);
  copy_.no_room = no_room;
}

// ---- Maps, messages, time

void ShardReplica::OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  TakeView(now, view, out);
  ToDisk(now, out);
}

bool ShardReplica::OnSameView(uint64_t before, uint64_t map_version) {
  ShardView& view = copy_.view;
  if (view.map_version != before || (view.entry.primary == self() && !serving())) return false;
  view.map_version = map_version;
  return true;
}

void ShardReplica::TakeView(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  if (view.map_version <= copy_.view.map_version) return;
  copy_.view = view;
  const ShardEntry& entry = copy_.view.entry;
  copy_.Promise(entry.lineage, entry.epoch);
  if (copy_.disk.has_value()) copy_.disk->changes().SetWanted(view.lacks_copy);
  if (entry.no_wait != 0) copy_.grants.Void(entry.no_wait, entry.epoch, copy_.mutations);
  bool leader = entry.primary == copy_.self && view.self_up;
  if (primary_) {
    const bool same = entry.epoch == primary_->epoch();
    if (leader && (same || copy_.mutations.same_epoch_goes_on)) {
      primary_->OnMap(now, out);
      return;
    }
    // Stop serving. If the epoch is higher, there was a new election, so this copy must begin anew
    // even if it was elected again (P3.9).
    Stop(out);
  }
  if (leader) ResignIfOutdated(out);
  if (!leader || entry.epoch < copy_.promised || entry.epoch <= last_led_) return;
  last_led_ = entry.epoch;
  primary_.emplace(copy_, source_, now, out);
}

void ShardReplica::OnMessage(absl::Time now, CopyId from, const ReplicaMessage& message,
                             ReplicaEffects& out) {
  ReportLongWrite(copy_, now);
  // A message is only for the process that it names, not for a later process of the same node
  // (P3.2).
  if (message.shard != copy_.shard) return;
  if (message.target != copy_.self && !copy_.mutations.any_target) return;
  if (message.is_from_primary()) {
    if (message.primary == from) FromPrimary(now, from, message, out);
  } else if (message.primary == copy_.self) {
    ToPrimary(now, from, message, out);
  }
  ToDisk(now, out);
}

void ShardReplica::FromPrimary(absl::Time now, CopyId from, const ReplicaMessage& message,
                               ReplicaEffects& out) {
  if (copy_.view.map_version < copy_.self && !copy_.mutations.early_for_own_map)
    // This copy's cluster map is older than the registration of this process, so ignore the message
    // (P4.4). The two can be compared because the id of a process (`copy_.self`) is the version of
    // the map that registered it.
    return;
  if (message.epoch < copy_.promised && !copy_.mutations.accept_old_epochs) {
    return out.send.push_back({from, message.Reply(Reject{copy_.promised})});
  }
  if (message.epoch > copy_.promised) Stop(out);
  copy_.Promise(message.lineage, message.epoch);
  if (primary_) return;
  backup_.OnMessage(now, message, out);
}

void ShardReplica::ToPrimary(absl::Time now, CopyId from, const ReplicaMessage& message,
                             ReplicaEffects& out) {
  if (!primary_ || message.epoch != primary_->epoch()) return;
  if (const auto* ack = std::get_if<Ack>(&message.body)) primary_->OnAck(now, from, *ack, out);
  if (const auto* report = std::get_if<Report>(&message.body)) {
    primary_->OnReport(now, from, *report, out);
  }
  if (const auto* reject = std::get_if<Reject>(&message.body)) {
    if (reject->promised <= primary_->epoch()) return;
    copy_.promised = std::max(copy_.promised, reject->promised);
    if (copy_.mutations.rejected_goes_on) return;
    Stop(out);  // Stop at once (P3.2). The next map names the new primary.
    ResignIfOutdated(out);
  }
}

void ShardReplica::Tick(absl::Time now, absl::Duration stalled, ReplicaEffects& out) {
  OnStalled(stalled);
  ReportLongWrite(copy_, now);
  if (primary_) primary_->Tick(now, out);
  ToDisk(now, out);
}

void ShardReplica::OnPeerConnected(CopyId peer) {
  if (primary_) primary_->OnPeerConnected(peer);
}

void ShardReplica::OnPeerSilent(absl::Time now, CopyId peer, absl::Duration silence) {
  if (serving()) primary_->OnPeerSilent(now, peer, silence);
}

void ShardReplica::OnReadConfirmed(absl::Time now, uint64_t id, const ShardView& view,
                                   ReplicaEffects& out) {
  OnMap(now, view, out);
  if (!primary_) return;
  bool shows_us = view.entry.primary == copy_.self && view.entry.epoch == primary_->epoch();
  if (shows_us) primary_->OnReadConfirmed(now, id, out);
  ToDisk(now, out);
}

// ---- Calls by the actor layer

absl::Status ShardReplica::Admit(CallKind kind) const {
  if (primary_) return primary_->Admit(kind);
  return absl::UnavailableError(absl::StrCat("shard ", copy_.shard, " is led by copy ",
                                             copy_.view.entry.primary, ", not by ", copy_.self));
}

absl::Status ShardReplica::BeginMove(absl::Time now, CopyId to, ReplicaEffects& out) {
  if (!primary_) return Admit(CallKind::kMutating);
  return primary_->BeginMove(now, to, out);
}

// ---- Calls by the worker

void ShardReplica::EndLoopTurn(absl::Time now, ReplicaEffects& out) {
  if (primary_) primary_->EndLoopTurn(now, out);
  ToDisk(now, out);
}

void ShardReplica::CollectFor(absl::Time now, CopyId peer, ReplicaEffects& out,
                              size_t learner_bytes) {
  if (primary_) primary_->CollectFor(now, peer, learner_bytes, out);
  ToDisk(now, out);
}

void ShardReplica::CollectSnapshotFor(absl::Time now, CopyId peer, size_t bytes,
                                      ReplicaEffects& out) {
  if (primary_) primary_->CollectSnapshotFor(now, peer, bytes, out);
}

}  // namespace troupe
