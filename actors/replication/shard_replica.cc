#include "troupe/actors/replication/shard_replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/backup.h"
#include "troupe/actors/replication/copy_state.h"
#include "troupe/actors/replication/primary.h"
#include "troupe/actors/replication/restored_copy.h"

namespace troupe {
namespace {

// A write that takes long counts before it is done, or a slow disk would be noticed only after
// several writes (P3.25).
void ReportLongWrite(const CopyState& copy, absl::Time now) {
  if (copy.options.health == nullptr || !copy.DiskIsBusy()) return;
  const absl::Duration age = copy.DiskOwes(now);
  if (age > copy.options.times.answer) copy.options.health->OnOwnWrite(age);
}

}  // namespace

struct ShardReplica::Impl {
  Impl(ShardId shard, CopyId self, ReplicaOptions options, ActorSource& source_)
      : copy(shard, self, options), source(source_), backup(copy) {}

  void Stop(CopyId next, ReplicaEffects& out) {
    if (!primary.has_value()) return;
    primary->Stop(next, out);
    primary.reset();
  }
  // The map names this copy as primary, but some copy knows a higher epoch. Usually a newer map is
  // on its way, and the command is refused. If voters were set back, none would ever come (P3.27).
  void ResignIfOutdated(ReplicaEffects& out) const {
    const ShardEntry& entry = copy.view.entry;
    if (!copy.disk.has_value() || entry.epoch >= copy.promised) return;
    out.propose.push_back(MovePrimary{copy.shard, entry.epoch, entry.isr_version, copy.self, 0});
  }
  void OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out);
  void FromPrimary(absl::Time now, CopyId from, const ReplicaMessage& message, ReplicaEffects& out);
  void ToPrimary(absl::Time now, CopyId from, const ReplicaMessage& message, ReplicaEffects& out);
  // Moves the prepared disk writes to `out`.
  void ToDisk(absl::Time now, ReplicaEffects& out) {
    if (copy.disk.has_value()) copy.disk->Take(copy.RunTime(now), out.write);
  }

  CopyState copy;
  ActorSource& source;
  Backup backup;
  std::optional<Primary> primary;
  // The last epoch in which this copy was primary. The copy never begins the same epoch twice.
  Epoch last_led = 0;
};

ShardReplica::ShardReplica(ShardId shard, CopyId self, ReplicaOptions options, ActorSource& source)
    : impl_(std::make_unique<Impl>(shard, self, options, source)) {}
ShardReplica::~ShardReplica() = default;

// ---- The disk

void ShardReplica::Restore(absl::Time now, RestoredCopy restored) {
  CopyState& copy = impl_->copy;
  // This copy may have granted read leases before the restart. It must not serve as primary until
  // they have all expired (P4.4).
  if (!copy.mutations.leads_at_once) copy.not_before = now + copy.options.lease;
  copy.lineage = restored.lineage;
  copy.promised = restored.position.epoch;
  copy.position = restored.position;
  copy.unchecked = true;
  copy.store = std::move(restored.store);
  copy.disk.emplace(std::move(restored.book), restored.position);
}

void ShardReplica::OnWritten(absl::Time now, uint64_t number, ReplicaEffects& out) {
  CopyState& copy = impl_->copy;
  if (!copy.disk.has_value()) return;
  if (copy.options.health != nullptr) copy.options.health->OnOwnWrite(copy.DiskOwes(now));
  copy.disk->OnWritten(number);
  if (impl_->primary.has_value()) {
    impl_->primary->OnWritten(now, out);
  } else {
    impl_->backup.OnWritten(now, out);
  }
  impl_->ToDisk(now, out);
}

void ShardReplica::SetNoRoom(absl::Time now, bool no_room) {
  CopyState& copy = impl_->copy;
  if (no_room && !copy.no_room) copy.no_room_since = copy.RunTime(now);
  copy.no_room = no_room;
}

std::string ShardReplica::WhyNoRoom() const {
  return impl_->primary.has_value() ? impl_->primary->WhyNoRoom() : "";
}

// ---- Maps, messages, time

void ShardReplica::OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  impl_->OnMap(now, view, out);
  impl_->ToDisk(now, out);
}

bool ShardReplica::OnSameView(uint64_t before, uint64_t map_version) {
  ShardView& view = impl_->copy.view;
  if (view.map_version != before || (view.entry.primary == self() && !serving())) return false;
  view.map_version = map_version;
  return true;
}

void ShardReplica::Impl::OnMap(absl::Time now, const ShardView& view, ReplicaEffects& out) {
  if (view.map_version <= copy.view.map_version) return;
  copy.view = view;
  const ShardEntry& entry = copy.view.entry;
  copy.Promise(entry.lineage, entry.epoch);
  if (entry.no_wait != 0) copy.grants.Void(entry.no_wait, entry.epoch, copy.mutations);
  bool leader = entry.primary == copy.self && view.self_up;
  if (primary.has_value()) {
    const bool same = entry.epoch == primary->epoch();
    if (leader && (same || copy.mutations.same_epoch_goes_on)) {
      primary->OnMap(now, out);
      return;
    }
    // Stop serving. If the epoch is higher, there was a new election, so this copy must begin anew
    // even if it was elected again (P3.9).
    Stop(entry.primary, out);
  }
  if (leader) ResignIfOutdated(out);
  if (!leader || entry.epoch < copy.promised || entry.epoch <= last_led) return;
  last_led = entry.epoch;
  primary.emplace(copy, source, now, out);
}

void ShardReplica::OnMessage(absl::Time now, CopyId from, const ReplicaMessage& message,
                             ReplicaEffects& out) {
  ReportLongWrite(impl_->copy, now);
  // A message is only for the process that it names, not for a later process of the same node
  // (P3.2).
  if (message.shard != impl_->copy.shard) return;
  if (message.target != impl_->copy.self && !impl_->copy.mutations.any_target) return;
  switch (message.body.index()) {
    case 0:
    case 1:
    case 2:
    case 3:
      if (message.primary == from) impl_->FromPrimary(now, from, message, out);
      break;
    default:
      if (message.primary == impl_->copy.self) impl_->ToPrimary(now, from, message, out);
  }
  impl_->ToDisk(now, out);
}

void ShardReplica::Impl::FromPrimary(absl::Time now, CopyId from, const ReplicaMessage& message,
                                     ReplicaEffects& out) {
  if (copy.view.map_version < copy.self && !copy.mutations.early_for_own_map)
    // This copy's cluster map is older than the registration of this process, so ignore the message
    // (P4.4). The two can be compared because the id of a process (`copy.self`) is the version of
    // the map that registered it.
    return;
  if (message.epoch < copy.promised && !copy.mutations.accept_old_epochs) {
    ReplicaMessage reply{.shard = copy.shard,
                         .lineage = message.lineage,
                         .epoch = message.epoch,
                         .primary = from,
                         .target = from,
                         .stamp = 0,
                         .mark = 0,
                         .body = Reject{copy.promised}};
    out.send.push_back({from, std::move(reply)});
    return;
  }
  if (message.epoch > copy.promised) Stop(0, out);
  copy.Promise(message.lineage, message.epoch);
  if (primary.has_value()) return;
  backup.OnMessage(now, message, out);
}

void ShardReplica::Impl::ToPrimary(absl::Time now, CopyId from, const ReplicaMessage& message,
                                   ReplicaEffects& out) {
  if (!primary.has_value() || message.epoch != primary->epoch()) return;
  if (const auto* ack = std::get_if<Ack>(&message.body)) primary->OnAck(now, from, *ack, out);
  if (const auto* report = std::get_if<Report>(&message.body)) {
    primary->OnReport(now, from, *report, out);
  }
  if (const auto* reject = std::get_if<Reject>(&message.body)) {
    if (reject->promised <= primary->epoch()) return;
    copy.promised = std::max(copy.promised, reject->promised);
    if (copy.mutations.rejected_goes_on) return;
    Stop(0, out);  // Stop at once (P3.2). The next map names the new primary.
    ResignIfOutdated(out);
  }
}

void ShardReplica::OnStalled(absl::Duration stalled) {
  impl_->copy.stalled = std::max(impl_->copy.stalled, stalled);
}

void ShardReplica::Tick(absl::Time now, absl::Duration stalled, ReplicaEffects& out) {
  OnStalled(stalled);
  ReportLongWrite(impl_->copy, now);
  if (impl_->primary.has_value()) impl_->primary->Tick(now, out);
  impl_->ToDisk(now, out);
}

absl::Time ShardReplica::NextDeadline() const {
  return impl_->primary.has_value() ? impl_->primary->NextDeadline() : absl::InfiniteFuture();
}

void ShardReplica::OnPeerConnected(CopyId peer) {
  if (impl_->primary.has_value()) impl_->primary->OnPeerConnected(peer);
}

void ShardReplica::OnPeerSilent(absl::Time now, CopyId peer, absl::Duration silence) {
  if (serving()) impl_->primary->OnPeerSilent(now, peer, silence);
}

void ShardReplica::SetPace(HeartbeatPace pace) { impl_->copy.pace = pace; }

void ShardReplica::OnReadConfirmed(absl::Time now, uint64_t id, const ShardView& view,
                                   ReplicaEffects& out) {
  OnMap(now, view, out);
  if (!impl_->primary.has_value()) return;
  bool shows_us =
      view.entry.primary == impl_->copy.self && view.entry.epoch == impl_->primary->epoch();
  if (shows_us) impl_->primary->OnReadConfirmed(now, id, out);
  impl_->ToDisk(now, out);
}

// ---- Calls by the actor layer

absl::Status ShardReplica::Admit(CallKind kind) const {
  if (impl_->primary.has_value()) return impl_->primary->Admit(kind);
  return absl::UnavailableError(absl::StrCat("shard ", impl_->copy.shard, " is led by copy ",
                                             impl_->copy.view.entry.primary, ", not by ",
                                             impl_->copy.self));
}

ReadTicket ShardReplica::StartRead(absl::Time now, ReplicaEffects& out) {
  return impl_->primary.has_value() ? impl_->primary->StartRead(now, out) : ReadTicket();
}

bool ShardReplica::StartLocalRead(absl::Time now) {
  return serving() && impl_->primary->StartLocalRead(now);
}

void ShardReplica::MarkDirty(const ActorId& actor) {
  if (serving()) impl_->primary->MarkDirty(actor);
}

void ShardReplica::MarkOwnRowsDirty() {
  if (serving()) impl_->primary->MarkOwnRowsDirty();
}

void ShardReplica::Stage(const ActorId& actor, ActorChange change) {
  if (serving()) impl_->primary->Stage(actor, std::move(change));
}

size_t ShardReplica::StagedRowBytes(const ActorId& actor) const {
  return serving() ? impl_->primary->StagedRowBytes(actor) : 0;
}

bool ShardReplica::IsDirty(const ActorId& actor) const {
  return serving() && impl_->primary->IsDirty(actor);
}

void ShardReplica::Expose(const ActorId& actor, TurnState turn, size_t bytes) {
  if (serving()) impl_->primary->Expose(actor, turn, bytes);
}

void ShardReplica::Hold(absl::Time now, HoldToken token, const ActorId& actor, HoldKind kind,
                        ReadTicket ticket, ReplicaEffects& out, HoldScope scope) {
  if (serving()) {
    impl_->primary->Hold(now, token, actor, kind, ticket, scope, out);
  } else {
    out.failed.emplace_back(token, HoldFailure::kNotPrimary);
  }
}

bool ShardReplica::MayAnswerRead(const ActorId& actor, HoldScope scope, ReadTicket ticket) const {
  return serving() && ticket.confirmation == 0 && impl_->primary->IsAcknowledged(actor, scope);
}

absl::Status ShardReplica::BeginMove(absl::Time now, CopyId to, ReplicaEffects& out) {
  if (!impl_->primary.has_value()) return Admit(CallKind::kMutating);
  return impl_->primary->BeginMove(now, to, out);
}

// ---- Calls by the worker

void ShardReplica::EndLoopTurn(absl::Time now, ReplicaEffects& out) {
  if (impl_->primary.has_value()) impl_->primary->EndLoopTurn(now, out);
  impl_->ToDisk(now, out);
}

bool ShardReplica::HasUnsent(CopyId peer) const {
  return impl_->primary.has_value() && impl_->primary->HasUnsent(peer);
}

bool ShardReplica::HasAnythingUnsent() const {
  return impl_->primary.has_value() && impl_->primary->HasAnythingUnsent();
}

void ShardReplica::CollectFor(absl::Time now, CopyId peer, ReplicaEffects& out) {
  if (impl_->primary.has_value()) impl_->primary->CollectFor(now, peer, out);
  impl_->ToDisk(now, out);
}

bool ShardReplica::HasUnsentSnapshot(CopyId peer) const {
  return impl_->primary.has_value() && impl_->primary->HasUnsentSnapshot(peer);
}

void ShardReplica::CollectSnapshotFor(absl::Time now, CopyId peer, size_t bytes,
                                      ReplicaEffects& out) {
  if (impl_->primary.has_value()) impl_->primary->CollectSnapshotFor(now, peer, bytes, out);
}

std::vector<CopyId> ShardReplica::Peers() const {
  return impl_->primary.has_value() ? impl_->primary->Peers() : std::vector<CopyId>();
}

bool ShardReplica::serving() const {
  return impl_->primary.has_value() && impl_->primary->serving();
}
bool ShardReplica::steady() const { return serving() && impl_->primary->steady(); }
ShardId ShardReplica::shard() const { return impl_->copy.shard; }
CopyId ShardReplica::self() const { return impl_->copy.self; }
Epoch ShardReplica::promised() const { return impl_->copy.promised; }
Epoch ShardReplica::epoch() const {
  return impl_->primary.has_value() ? impl_->primary->epoch() : 0;
}
const ShardView& ShardReplica::view() const { return impl_->copy.view; }
const ActorStore& ShardReplica::store() const { return impl_->copy.store; }
Version ShardReplica::position() const { return impl_->copy.position; }
bool ShardReplica::unchecked() const { return impl_->copy.unchecked; }
Version ShardReplica::complete() const {
  return impl_->primary.has_value() ? impl_->primary->complete() : Version();
}
uint64_t ShardReplica::released() const { return serving() ? impl_->primary->released() : 0; }

bool ShardReplica::MayReadLocally(absl::Time now) const {
  return serving() && impl_->primary->MayReadLocally(now);
}

}  // namespace troupe
