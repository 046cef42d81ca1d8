#include "troupe/actors/replication/primary.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/saved_state.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

using Scope = ReportRequest::Scope;

// A batch has all changes of the shard (P6.24). Once they reach this size, calls that would change
// an actor wait until it is made.
constexpr size_t kChangedBytesMax = 8 << 20;
// The store copies a state up to this size, instead of sharing it with the actor. Both can then
// overwrite their bytes in place, without allocating.
constexpr size_t kCopiedStateBytesMax = 256;
// How often the primary checks whether a learner may join the ISR, or a slow replica must leave it.
constexpr absl::Duration kPlanEvery = absl::Milliseconds(20);
// Limit for the total size of the batches that one call of CollectFor() adds.
constexpr size_t kCollectBytesMax = 4 << 20;
// How many bytes of batches a primary whose memory is full keeps for a learner.
constexpr size_t kLogOfFullNodeBytesMax = 1 << 20;

// A worker compares and sends a small shard in a fraction of a millisecond.
LearnerSlots::Size SizeForLearner(const ActorStore& store) {
  const bool small = !store.partial() && store.size() <= 256 && store.bytes() <= 64 << 10;
  return small ? LearnerSlots::Size::kSmall : LearnerSlots::Size::kLarge;
}

void AddInChunks(const BatchHead& whole, std::string_view updates, Rounds& rounds) {
  if (updates.size() <= kChunkBytes) return rounds.Add(whole, updates);
  const std::vector<Updates> chunks = Updates::Unchecked(updates).Split(kChunkBytes);
  BatchHead head = whole;
  head.chunks = static_cast<uint32_t>(chunks.size());
  for (; head.chunk < head.chunks; ++head.chunk) rounds.Add(head, chunks[head.chunk].bytes());
}

// Returns true if an update should refer to the stored state `base`, instead of repeating its
// bytes. In memory, a state below 1 KiB is copied faster than it is patched. On disks, the bytes
// count for more, but a follower may have to read a base that has not changed since the last
// checkpoint.
bool IsWorthADelta(const ReplicaState& replica, ActorView actor, const std::string& base) {
  return base.size() >= 1 << 10 ||
         (base.size() >= kPatchedStateBytesMin && replica.disk && replica.disk->Shadows(actor));
}

}  // namespace

Primary::Primary(ReplicaState& replica, ActorSource& source, absl::Time now, ReplicaEffects& out)
    : replica_(replica),
      source_(source),
      led_{replica.view.entry.epoch,
           std::max(replica.not_before, replica.grants.WaitUntil(replica.self)), replica.position},
      in_sync_(replica, led_, peers_),
      handover_(replica, led_, source),
      confirmations_(replica) {
  OnMap(now, out);
}

void Primary::OnMap(absl::Time now, ReplicaEffects& out) {
  // A primary ends with its epoch, even if the same replica is elected again (P3.9).
  TROUPE_INVARIANT(entry().epoch == led_.epoch && entry().primary == replica_.self, entry().epoch,
                   led_.epoch, entry().primary, replica_.self);
  in_sync_.OnMap(now);
  handover_.OnMap(out);
  SyncPeers();
  TickPeers(now, out);
  TryReconcile(now, out);
  Progress(now, out);
}

// Once every in-sync replica has reported its version of each actor, makes the new primary's first
// batch, which brings all replicas to the state of this replica (P3.9). The batch is built from the
// store, so it never contains changes of a method that is still running.
void Primary::TryReconcile(absl::Time now, ReplicaEffects& out) {
  if (!led_.collecting() || !in_sync_.PositionsAllowFirstBatch()) return;
  std::vector<ReplicaReport> reports;
  for (ReplicaId replica : entry().isr) {
    if (replica == replica_.self) continue;
    Peer& peer = peers_.at(replica);
    if (peer.stage != Peer::Stage::kReported) return;
    reports.push_back(peer.report.report());
  }
  if (ReadReported(reports)) return;
  // The batch that reconciles the replicas is the first of its epoch (P3.9).
  TROUPE_INVARIANT(led_.log.newest() == 0, led_.log.newest());
  RecycledString& batch = led_.log.Begin();
  NoteGap(now, batch);
  for (const ActorId& actor : DifferingActors(replica_.store, reports)) {
    if (replica_.store.VersionOf(actor) == NextVersion()) continue;
    replica_.store.Restamp(actor, NextVersion()).Whole(now, actor).AppendTo(batch);
  }
  EndBatch(now);
  led_.phase = LedEpoch::Phase::kReconciling;
  for (auto& [id, peer] : peers_) {
    if (peer.stage == Peer::Stage::kReported) peer.stage = Peer::Stage::kStreaming;
  }
  SyncPeers();
  Progress(now, out);
}

// Notes in the first batch where this epoch goes on from, if a replica is away that may have later
// batches (P3.34).
void Primary::NoteGap(absl::Time now, RecycledString& batch) {
  if (!replica_.on_disk() || !replica_.view.keeps_forks || !replica_.view.lacks_replica) return;
  HistoryGaps gaps(replica_.store);
  gaps.Add({led_.began_at, led_.epoch});
  const ActorId row = HistoryGaps::RowOfGaps();
  const std::string state = gaps.Encode();
  const ActorUpdate image{.actor = row, .version = NextVersion(), .state = state};
  replica_.store.Apply(now, image);
  image.AppendTo(batch);
}

// Reads the reported actors from the disk, or a cold one would count as erased (P3.29). Returns
// true until the read is done, which then calls TryReconcile() again.
bool Primary::ReadReported(const std::vector<ReplicaReport>& reports) {
  if (!replica_.store.partial() || Mutated(kColdTakenForAbsent)) return false;
  if (reading_ != nullptr) return !reading_->done;
  DiskRead read{.urgent = true};
  for (const ReplicaReport& report : reports) {
    for (const Report::Entry& entry : report.entries)
      read.ranges.push_back(IdRange::Only(entry.actor));
  }
  reading_ = replica_.ReadIfCold(
      std::move(read), [this, isr = entry().isr](absl::Time now, auto&&, ReplicaEffects& out) {
        if (entry().isr != isr) reading_ = nullptr;
        TryReconcile(now, out);
        if (reading_ != nullptr && reading_->done) reading_ = nullptr;
      });
  return reading_ != nullptr;
}

// Updates which batches count as complete. Called after every event that may change this.
void Primary::Progress(absl::Time now, ReplicaEffects& out) {
  if (led_.collecting()) return;
  uint64_t acked = replica_.Kept(led_.epoch, led_.log.newest());
  // In the usual case, all other replicas are in sync, and no learner or pending command matters.
  const bool needs_all_peers = peers_.empty() || steady();
  if (needs_all_peers) {
    for (const auto& [id, peer] : peers_) acked = std::min(acked, peer.held());
    if (acked <= led_.complete && !peers_.empty()) return;
  } else {
    for (ReplicaId replica : in_sync_.Needed()) acked = std::min(acked, peers_.at(replica).held());
  }
  led_.acked_by_all = std::max(led_.acked_by_all, acked);
  if (!needs_all_peers) acked = std::min(acked, in_sync_.PaceOfLearner());
  // A batch is complete when all needed replicas have it and enough replicas are in sync. Both
  // conditions must hold in the same map (P3.5).
  if (in_sync_.Enough() || Mutated(kMinIsrAtAdmission)) {
    led_.complete = std::max(led_.complete, std::min(acked, led_.held_after));
  }
  replica_.store.RaiseMark({led_.epoch, led_.complete});
  needs_all_peers ? led_.log.TrimTo(acked) : TrimLog();
  // Answers depend only on batches that were made, and that all in-sync replicas have (P3.5).
  TROUPE_INVARIANT(led_.complete <= led_.acked_by_all && led_.acked_by_all <= led_.log.newest(),
                   led_.complete, led_.acked_by_all, led_.log.newest());
  // No batch after the cut of a backup becomes safe before the hold ends (P6.23).
  TROUPE_INVARIANT(led_.complete <= led_.held_after, led_.complete, led_.held_after);

  if (led_.phase == LedEpoch::Phase::kReconciling && led_.complete >= 1 && now >= led_.wait_until) {
    // A replica that was read from a disk serves only after it was compared with another (P3.27).
    TROUPE_INVARIANT(!replica_.unchecked, replica_.shard);
    // A primary serves only after all leases that it has granted to other primaries have ended,
    // also those of its previous process (P4.3, P4.4).
    TROUPE_INVARIANT(now >= replica_.grants.WaitUntil(replica_.self) && now >= replica_.not_before,
                     now, replica_.grants.WaitUntil(replica_.self), replica_.not_before);
    led_.phase = LedEpoch::Phase::kServing;
    out.serving.push_back(ServingChange::kStart);
  }
}

void Primary::HoldBack() {
  if (!Mutated(kCutNotHeld)) led_.held_after = led_.log.newest();
}

void Primary::EndHold(absl::Time now, ReplicaEffects& out) {
  led_.held_after = UINT64_MAX;
  Progress(now, out);
}

bool Primary::steady() const {
  return serving() && !peers_.empty() && peers_.size() + 1 == entry().isr.size() &&
         in_sync_.Enough() && !in_sync_.pending() && !handover_.under_way();
}

// Returns true if this primary has a read lease from every replica that could be elected (P4.2).
bool Primary::Leased(absl::Time now) const {
  const auto all_grant = [&](const ReplicaSet& electable) {
    return std::ranges::all_of(electable, [&](ReplicaId id) {
      return id == replica_.self || peers_.at(id).lease_until > now;
    });
  };
  if (!all_grant(entry().isr) || !all_grant(entry().elr)) return false;
  return !in_sync_.pending() || all_grant(in_sync_.proposed()) || Mutated(kPendingNotElectable);
}

void Primary::OnReadConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out) {
  if (confirmations_.OnConfirmed(now, id, out)) Progress(now, out);
}

absl::Status Primary::Admit(CallKind kind) const {
  if (in_sync_.LacksWitness()) {
    return absl::UnavailableError(absl::StrCat(
        "the primary of shard ", replica_.shard,
        " was read from a disk, and waits to be compared with another replica: start the nodes "
        "that are down; start one whose disk is lost under its old name, on an empty data "
        "directory"));
  }
  if (!serving()) {
    return absl::UnavailableError(
        absl::StrCat("shard ", replica_.shard, " is being taken over by a new primary",
                     WhyNoRoom().empty() ? "" : ", and the disks that it is kept on are full"));
  }
  if (absl::Status status = handover_.Admit(kind); !status.ok()) return status;
  if (kind == CallKind::kReadOnly) return absl::OkStatus();
  if (!entry().forked.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "shard ", replica_.shard,
        " is forked, and refuses changes until an operator chooses one of its histories: see "
        "`troupe status`"));
  }
  if (replica_.no_room && in_sync_.EnoughHaveRoom()) {
    return absl::UnavailableError(absl::StrCat(
        "shard ", replica_.shard, ": the disk here is full, another replica takes over"));
  }
  if (!in_sync_.Enough()) {
    return absl::FailedPreconditionError(
        absl::StrCat("NotEnoughReplicas: shard ", replica_.shard, " has ", entry().isr.size(),
                     " replicas in sync, needs ", replica_.view.min_isr));
  }
  if (dirty_ && source_.ChangedBytes() >= kChangedBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the next batch of shard ", replica_.shard, " is full"));
  }
  uint64_t behind = led_.log.newest() - led_.complete;
  if (behind >= replica_.options.unacknowledged_batches_max ||
      led_.log.bytes() >= replica_.options.unacknowledged_bytes_max) {
    return absl::ResourceExhaustedError(
        absl::StrCat("shard ", replica_.shard, " has ", behind, " batches unacknowledged"));
  }
  return absl::OkStatus();
}

std::string Primary::WhyNoRoom() const {
  if (!replica_.disk.has_value() || in_sync_.EnoughHaveRoom()) return "";
  return absl::StrCat("the disks that shard ", replica_.shard,
                      " is kept on are full: nothing was done; call again when there is room");
}

bool Primary::MayReadLocally(absl::Time now) const {
  // If this primary has proposed to move the shard, another replica may already be the primary. Its
  // read leases would then be void, so it must not rely on them (P3.14).
  return (Leased(now) && !handover_.proposed()) || Mutated(kReadsWithoutLease);
}

ReadTicket Primary::StartRead(absl::Time now, ReplicaEffects& out) {
  if (StartLocalRead(now)) return {};
  if (confirmations_.AskReplicasFirst(now)) {
    for (auto& [id, peer] : peers_) peer.asked = absl::InfinitePast();
    TickPeers(now, out);
  }
  return {confirmations_.ForNewRead(now, out)};
}

// ---- Batches.

// Applies a change to the store, and appends it to `batch` if a replica or a disk will need that.
void Primary::Write(absl::Time now, const ActorId& actor, ActorChange&& change,
                    RecycledString& batch) {
  using StateForm = ActorUpdate::StateForm;
  const bool needed = !peers_.empty() || replica_.on_disk();
  const bool appends = !change.appended.empty();
  ActorStore::Entry* const found = replica_.store.EntryOf(actor);
  const StoredActor* const held = found && !found->second.tombstone() ? &found->second : nullptr;
  // The actor's own patch is of use only if it begins at the bytes that the replicas have.
  if (change.patched != nullptr && (held == nullptr || held->state != change.patched->base()))
    change.state = std::exchange(change.patched, nullptr)->bytes();
  ActorUpdate update{
      .actor = actor, .version = NextVersion(), .books = appends ? change.appended : change.books};
  if (change.state != nullptr) update.state = *change.state;
  const bool refers = needed && held != nullptr && IsWorthADelta(replica_, actor, *held->state);
  std::optional<std::string> patch;
  if (change.removed) {
    // A row may be deleted although it was never read from the disk (P3.29).
    if (held == nullptr && !(replica_.store.partial() && actor.type == kRowType)) return;
    update = {.actor = actor, .kind = ActorUpdate::Kind::kTombstone, .version = update.version};
  } else if (held != nullptr) {
    update.kind = ActorUpdate::Kind::kDelta;
    update.base = held->version;
    if (appends) update.books_form = ActorUpdate::BooksForm::kAppended;
    if (change.patched != nullptr) {
      patch = change.patched->HandOverPatch();
    } else if (refers) {
      patch = MakePatch(*held->state, update.state);
    }
    if (patch) update.state = *patch;
    update.state_form = patch          ? StateForm::kPatch
                        : change.state ? StateForm::kWhole
                                       : StateForm::kSame;
  }
  const bool shares = actor.type == kRowType || SizeOfRow(change.state) > kCopiedStateBytesMax;
  replica_.store.ApplyTo(found, now, update, shares ? change.state : nullptr);
  if (change.patched != nullptr) {
    // The store has applied the patch. Otherwise the actor would go on without its change.
    TROUPE_INVARIANT(held->version == update.version, update.version.epoch, update.version.seq);
    change.patched->SetPatched(held->state);
  }
  // A durable follower may have to read the base of a delta from its disk. So send an image unless
  // the delta is much smaller.
  if (replica_.disk && update.kind == ActorUpdate::Kind::kDelta && !appends &&
      (update.state_form == StateForm::kWhole || !refers))
    update = held->Whole(now, actor);
  if (needed) update.AppendTo(batch);
}

// Makes the next batch, if there are changes. The batch also gives a new version to each actor in
// `restamp`, even if the actor has not changed.
void Primary::Cut(absl::Time now, const std::vector<Report::Entry>& restamp) {
  if (led_.collecting() || (!std::exchange(dirty_, false) && restamp.empty())) return;
  const Version version = NextVersion();
  RecycledString& batch = led_.log.Begin();
  bool changed = !restamp.empty();
  source_.TakeChanges(version.seq, [&](const ActorId& actor, ActorChange&& change) {
    // Each changed row is an update of its own, in the same batch as its actor (P6.26).
    for (const auto& [id, row] : change.rows.list())
      Write(now, RowId{actor, id}.Encode(), {.removed = row == nullptr, .state = row}, batch);
    Write(now, actor, std::move(change), batch);
    changed = true;
  });
  for (const auto& [actor, old] : restamp) {
    if (replica_.store.VersionOf(actor) == version) continue;
    replica_.store.Restamp(actor, version).Whole(now, actor).AppendTo(batch);
  }
  if (changed) EndBatch(now);
}

void Primary::EndBatch(absl::Time now) {
  // A primary that knows of a newer epoch makes no more batches (P3.2).
  TROUPE_INVARIANT(led_.epoch == replica_.promised, led_.epoch, replica_.promised);
  replica_.MoveTo(NextVersion());
  led_.log.Append();
  if (replica_.on_disk()) replica_.Keep(now, led_.log.At(led_.log.newest()));
}

void Primary::EndLoopTurn(absl::Time now, ReplicaEffects& out) {
  // Usually CollectFor() makes the next batch, when another replica is ready for it. If no other
  // replica is needed, the batch is made here, as soon as the disk has the last one.
  if ((peers_.empty() || in_sync_.Needed().empty()) && !replica_.DiskIsBusy()) Cut(now);
  Progress(now, out);
  PlanMove(now, out);
}

// ---- Timers, and changes that the coordinator must decide.

void Primary::Tick(absl::Time now, ReplicaEffects& out) {
  TickPeers(now, out);
  confirmations_.Tick(now, out);
  in_sync_.Retry(now, out);
  PlanIsr(now, out);
  PlanMove(now, out);
  if (!handover_.proposed()) {
    if (std::optional<ReplicaId> next = in_sync_.Successor(now)) handover_.Resign(now, *next, out);
  }
  Progress(now, out);
}

absl::Time Primary::NextDeadline() const {
  absl::Time next =
      std::min({in_sync_.NextDeadline(), handover_.NextDeadline(), confirmations_.NextDeadline()});
  for (const auto& [id, peer] : peers_) {
    next = std::min(next, NextHeartbeat(id, peer));
    // Tick() checks whether a learner can now become an in-sync replica or get its snapshot. So
    // while there is such a learner, call Tick() at least every kPlanEvery. The heartbeats are not
    // enough for this, because none is due while batches are being sent.
    const bool learns = peer.stage == Peer::Stage::kStreaming || peer.stage == Peer::Stage::kIdle;
    if (!peer.in_isr && learns && !in_sync_.pending() && Contains(entry().learners, id) &&
        !in_sync_.DoesWithout(id)) {
      next = std::min(next, planned_ + kPlanEvery);
    }
    bool waits = peer.awaited() || peer.stage == Peer::Stage::kReporting;
    if (waits) {
      next = std::min(
          next, peer.progress + replica_.Patience(planned_, id, replica_.options.resend_after));
    }
  }
  if (in_sync_.HasSlowOne()) next = std::min(next, planned_ + kPlanEvery);
  if (led_.phase == LedEpoch::Phase::kReconciling && led_.complete >= 1) {
    next = std::min(next, led_.wait_until);
  }
  return next;
}

void Primary::PlanIsr(absl::Time now, ReplicaEffects& out) {
  planned_ = now;
  if (handover_.proposed()) return;  // The in-sync replicas must not change during a move (P3.14).
  if (std::optional<AlterIsr> change = in_sync_.Plan(now)) {
    SyncPeers();
    out.propose.push_back(*std::move(change));
  }
}

absl::Status Primary::BeginMove(absl::Time now, ReplicaId to, ReplicaEffects& out) {
  absl::Status begun = handover_.Begin(now, to);
  if (begun.ok()) PlanMove(now, out);
  return begun;
}

// Continues the move of the shard, if there is one. Proposes the move once all in-sync replicas
// have all changes.
void Primary::PlanMove(absl::Time now, ReplicaEffects& out) {
  // Proceed() may close the shard for new calls, and the actors react by saving their last changes.
  // To include these changes, propose the move only if the shard was closed before Proceed().
  const bool was_closed = handover_.draining();
  handover_.Proceed(now, out);
  if (!was_closed || !handover_.draining()) return;
  const bool flushed =
      !source_.Busy() && !dirty_ && !confirmations_.awaited() && led_.complete == led_.log.newest();
  if (flushed && !in_sync_.pending()) handover_.Propose(now, out);
}

// ---- Messages to the other replicas, and their answers.

// Updates the list of the other replicas, and the role of each of them. Uses the newest map and, if
// this primary has proposed other in-sync replicas (AlterIsr), this proposal.
void Primary::SyncPeers() {
  ReplicaSet members = entry().isr;
  if (in_sync_.pending()) members = Union(members, in_sync_.proposed());
  ReplicaSet wanted = Union(Union(members, entry().elr), entry().learners);
  wanted = Without(wanted, replica_.self);
  std::erase_if(peers_, [&](const auto& peer) { return !Contains(wanted, peer.first); });
  for (ReplicaId replica : wanted) {
    Peer& peer = peers_[replica];
    bool member = Contains(members, replica);
    bool learner = !member && Contains(entry().learners, replica);
    // If a replica no longer counts as in sync, forget its progress, because it can come back only
    // as a learner (P3.9).
    bool left = peer.in_isr && !member;
    if (left || (!member && !learner)) peer.Reset();
    peer.in_isr = Contains(entry().isr, replica);
    if (member && led_.collecting() && peer.stage == Peer::Stage::kIdle) {
      peer.BeginReport(++last_request_, Scope::kAboveMark);
    }
  }
  BeginLearners();
}

// Begins the catch-up of each learner (a replica that is not in sync yet) that has not started:
// asks it which version of each actor it has. Skips a learner if this worker is already sending
// data to too many learners on the same node. Ends the snapshot of a learner whose memory is too
// full.
void Primary::BeginLearners() {
  if (led_.collecting()) return;
  for (ReplicaId replica : entry().learners) {
    auto it = peers_.find(replica);
    if (it == peers_.end() || it->second.forked || Contains(entry().forked, replica)) continue;
    if (!HasMemoryToLearn(replica)) {
      if (it->second.stage == Peer::Stage::kSnapshot) it->second.Reset();
      continue;
    }
    if (it->second.stage != Peer::Stage::kIdle) continue;
    if (in_sync_.pending() && Contains(in_sync_.proposed(), replica)) continue;
    Peer& peer = it->second;
    if (auto* slots = replica_.options.learner_slots; slots != nullptr) {
      using Need = LearnerSlots::Need;
      const Need need = in_sync_.Enough() ? Need::kToBeWhole : Need::kToAnswer;
      peer.slot = replica_.view.IsUp(replica)
                      ? slots->Take(replica, replica_.shard, need, SizeForLearner(replica_.store))
                      : nullptr;
      if (peer.slot == nullptr) continue;
    }
    peer.BeginReport(++last_request_,
                     replica_.store.partial() ? Scope::kLearnerAboveMark : Scope::kAll);
  }
}

// Returns true if the learner's node has enough memory to get a snapshot (P3.26). A node that
// returns needs as much memory as its peers, which have stopped growing at kFull, so the limit is
// higher than that. It is kOverfull for a new, spare replica. It is kExhausted if the shard cannot
// answer without the learner, or if the learner has old data, because only by catching up does it
// learn which of these were erased.
bool Primary::HasMemoryToLearn(ReplicaId learner) const {
  const bool spare = in_sync_.Enough() && peers_.at(learner).began_empty.value_or(false);
  return replica_.MemoryOf(learner) < (spare ? MemoryLevel::kOverfull : MemoryLevel::kExhausted);
}

// Returns the gap in this replica's history from which the reporting replica has an acknowledged
// batch, unless an operator has given up that batch (P3.34).
std::optional<HistoryGap> Primary::FindFork(const Report& report) const {
  if (!replica_.on_disk() || !replica_.view.keeps_forks) return std::nullopt;
  // An unchecked primary has not gone on yet, and hands over to a replica that is ahead (P3.27).
  if (replica_.unchecked || report.position.epoch < entry().settled) return std::nullopt;
  HistoryGaps gaps(replica_.store);
  gaps.Add({led_.began_at, led_.epoch});
  return gaps.Find(report.mark);
}

// Called with the last chunk of a report. Returns true if the replica must not get data now.
bool Primary::HoldsFork(ReplicaId from, Peer& peer, const Report& report, ReplicaEffects& out) {
  const std::optional<HistoryGap> gap = FindFork(report);
  if (!led_.collecting()) {
    // Only a full report shows all that another history has changed.
    if (peer.scope != Scope::kAll && (gap || report.position.epoch < entry().settled)) {
      peer.BeginReport(++last_request_, Scope::kAll);
      return true;
    }
    if (!gap || !gap->HasChangeOf(peer.report.report().entries)) return false;
    peer.Reset();
  } else if (!gap || report.mark <= led_.began_at) {
    // An in-sync replica was compared in earlier epochs, but its mark may not have risen since.
    return false;
  }
  peer.forked = true;
  out.propose.push_back(ReportFork{replica_.shard, led_.epoch, from});
  return true;
}

void Primary::OnReport(absl::Time now, ReplicaId from, const Report& report, ReplicaEffects& out) {
  // A replica that the map does not list becomes a learner if it may be forked. Its full report
  // then shows whether it is.
  if (report.request == 0) {
    if (FindFork(report)) out.propose.push_back(AddLearner{replica_.shard, led_.epoch, from});
    return;
  }
  auto it = peers_.find(from);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  peer.unanswered.reset();
  if (peer.stage != Peer::Stage::kReporting || peer.listing != nullptr) return;
  peer.report.Take(report);
  peer.progress = now;
  if (!peer.report.whole() || HoldsFork(from, peer, report, out)) return;
  if (led_.collecting()) {
    peer.stage = Peer::Stage::kReported;
    TryReconcile(now, out);
  } else {
    // The learner knows of an acknowledged batch that this replica never had (P3.27).
    const bool lacks = report.mark > led_.began_at && report.mark.epoch < led_.epoch;
    if (lacks && replica_.on_disk() && !replica_.view.keeps_forks)
      out.set_back.push_back(replica_.self);
    if (!peer.began_empty && peer.scope == Scope::kAll)
      peer.began_empty = peer.report.report().entries.empty();
    StartLearner(now, peer);
    if (peer.progress == absl::InfinitePast()) TickPeers(now, out);  // Asks for another report.
  }
}

// Starts the snapshot for a learner that has reported its versions of the actors (P3.8). The
// snapshot contains the actors that the learner lacks, as they are after the newest batch. If the
// learner has a newer version of an actor than this primary, the primary first makes a batch that
// gives the actor a still newer version.
void Primary::StartLearner(absl::Time now, Peer& peer) {
  // A snapshot is taken only of reconciled data, and for a learner that has reported (P3.8, P3.9).
  TROUPE_INVARIANT(!led_.collecting() && peer.stage == Peer::Stage::kReporting, led_.phase,
                   peer.stage);
  const auto again = [this, &peer](absl::Time later, auto&&...) { StartLearner(later, peer); };
  const ReplicaReport& theirs = peer.report.report();
  if (peer.scope == Scope::kAll && theirs.entries.empty())
    return BeginSnapshot(now, peer, {IdRange()});
  // A learner of a partial store first reports only what is above its mark. That is enough if the
  // list of changes reaches back to its position. Otherwise it must report everything (P3.30).
  const Version mark = peer.scope == Scope::kAll ? Version() : theirs.mark;
  if (peer.scope != Scope::kAll) {
    if (!replica_.disk->changes().Covers(mark, theirs.position))
      return peer.BeginReport(++last_request_, Scope::kAll);
    if (peer.listing == nullptr) peer.listing = replica_.disk->ReadChanges(theirs.entries, again);
  }
  auto own = replica_.ListAll(peer.listing, again);
  if (!own) return;
  LearnerDifference difference = CompareLearner(*std::move(own), theirs.entries, mark);
  if (!difference.restamp.empty() && !Mutated(kNoRestamp)) {
    DiskRead read;
    for (const auto& [actor, version] : difference.restamp) {
      if (version != Version()) read.ranges.push_back(IdRange::Only(actor));
    }
    if ((peer.reading = replica_.ReadIfCold(std::move(read), again))) return;
    Cut(now, difference.restamp);
    difference = CompareLearner(*replica_.ListAll(peer.listing, again), theirs.entries, mark);
  }
  BeginSnapshot(now, peer, std::move(difference.send));
}

void Primary::BeginSnapshot(absl::Time now, Peer& peer, std::vector<IdRange> ranges) {
  peer.listing = peer.reading = nullptr;
  peer.report.Begin(0);
  peer.feed.emplace(replica_.store, peer.request, replica_.OpenView(), std::move(ranges));
  peer.stage = Peer::Stage::kSnapshot;
  peer.sent = peer.acked = peer.taken = led_.log.newest();
  peer.progress = now;
  ReadForLearner(peer);
}

// Reads the next actors of a snapshot from the disk, if it needs them.
void Primary::ReadForLearner(Peer& peer) {
  if (!peer.feed || !peer.feed->WantsRead() || peer.reading) return;
  peer.reading = replica_.disk->Read(peer.feed->NextRead(),
                                     [&peer](absl::Time, const ReadImages& read, auto&) {
                                       peer.reading = nullptr;
                                       read.snapshot_lost ? peer.Reset() : peer.feed->OnRead(read);
                                     });
}

// Records the read lease that another replica grants by `ack`. The lease runs from the time at
// which this primary sent the acknowledged message. It is ignored if the other replica has a newer
// cluster map than this primary (P4.1). Once the primary has all leases, waiting reads may be
// answered (P4.6).
void Primary::TakeLease(absl::Time now, Peer& peer, const Ack& ack, ReplicaEffects& out) {
  const absl::Time asked = absl::FromUnixNanos(ack.echo);
  const bool granted = !ack.no_lease || Mutated(kUngrantedLeaseCounts);
  const bool newer = ack.map_version > replica_.view.map_version;
  if (granted && asked <= now && (!newer || Mutated(kLeaseOnOldMap))) {
    const bool is_short = ack.short_lease && !Mutated(kShortLeaseCountsLong);
    const absl::Duration length = (is_short ? replica_.short_lease : replica_.long_lease).counted;
    peer.lease_until = std::max(peer.lease_until, asked + length);
  }
  if (confirmations_.awaited() && (MayReadLocally(now) || Mutated(kFirstAnswerConfirms))) {
    confirmations_.OnLeased();
    Progress(now, out);
  }
}

// Notes which batches another replica has, before a primary on disk makes its first
// batch (P3.27). The first batch has only the actors above this replica's mark, so it cannot repair
// a replica that is below the mark. Such a replica must catch up as a learner.
void Primary::TakePosition(absl::Time now, ReplicaId from, Peer& peer, Version position,
                           ReplicaEffects& out) {
  if (!led_.collecting() || !replica_.on_disk() || peer.position.has_value()) return;
  peer.position = position;
  if (peer.in_isr && position < replica_.store.mark()) {
    peer.lost = true;
    out.set_back.push_back(from);
  }
  TryReconcile(now, out);
}

void Primary::OnAck(absl::Time now, ReplicaId from, const Ack& ack, ReplicaEffects& out) {
  auto it = peers_.find(from);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  peer.unanswered.reset();
  peer.no_room = ack.no_room;
  const absl::Time asked = absl::FromUnixNanos(ack.echo);
  if (asked <= now && replica_.options.health != nullptr) {
    replica_.options.health->OnAnswer(now, from, now - asked);
  }
  TakeLease(now, peer, ack, out);
  TakePosition(now, from, peer, ack.position, out);
  if (ack.request != peer.request || std::max(ack.seq, ack.taken) > led_.log.newest()) return;
  if (ack.sync == SyncState::kLost) peer.lost = true;
  if (peer.stage == Peer::Stage::kSnapshot && peer.feed->Acknowledge(ack.next_chunk))
    peer.progress = now;
  if (ack.sync == SyncState::kSynced) NoteAcked(now, peer, ack.seq);
  ReadForLearner(peer);
  if (peer.stage == Peer::Stage::kStreaming) peer.taken = std::max(peer.taken, ack.taken);
  // The disk of the other replica may have been stuck since before this primary began. Count that
  // time, too.
  if (peer.awaited() && ack.disk_owes_ms > 0) {
    const absl::Duration since = replica_.RunTime(now) - absl::Milliseconds(ack.disk_owes_ms);
    peer.owes = std::min(peer.owes.value_or(since), since);
  }
  if (!peer.in_isr) PlanIsr(now, out);  // A learner may have caught up just now.
  Progress(now, out);
}

void Primary::OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt,
                        ReplicaEffects& out) {
  auto it = peers_.find(from);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  peer.unanswered.reset();
  peer.no_room = receipt.no_room && replica_.on_disk();
  // The replica has begun to catch up again since it got this batch (P3.33).
  if (receipt.request != peer.request && !Mutated(kCountsAfterReset)) return;
  if (!receipt.kept) {
    if (peer.stage == Peer::Stage::kStreaming) peer.taken = std::max(peer.taken, receipt.seq);
    return;
  }
  NoteAcked(now, peer, receipt.seq);
  if (!peer.in_isr) PlanIsr(now, out);
  Progress(now, out);
}

// Notes that the replica has its snapshot, if it needed one, and all batches up to `seq`.
void Primary::NoteAcked(absl::Time now, Peer& peer, uint64_t seq) {
  if (peer.stage == Peer::Stage::kSnapshot) {
    peer.stage = Peer::Stage::kStreaming;
    peer.feed.reset();
    peer.slot = nullptr;
    peer.reading = nullptr;
  }
  if (peer.stage != Peer::Stage::kStreaming || seq <= peer.acked) return;
  peer.acked = seq;
  peer.taken = std::max(peer.taken, seq);
  peer.sent = std::max(peer.sent, seq);
  peer.progress = now;
  peer.owes.reset();
  if (peer.awaited()) peer.owes = replica_.RunTime(now);
}

void Primary::OnPeerConnected(ReplicaId replica) {
  auto it = peers_.find(replica);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  peer.sent = std::min(peer.sent, peer.acked);
  if (peer.feed.has_value()) peer.feed->Rewind();
  if (peer.stage == Peer::Stage::kReporting) peer.progress = absl::InfinitePast();
  peer.asked = absl::InfinitePast();
}

// Called when the node of `replica` has not answered the worker's heartbeats for `silence`. Treats
// this as if the replica had not answered this primary for so long. If the primary was idle and had
// stopped its own heartbeats, it sends them again (P3.24).
void Primary::OnPeerSilent(absl::Time now, ReplicaId replica, absl::Duration silence) {
  auto it = peers_.find(replica);
  if (it == peers_.end() || !it->second.in_isr) return;
  const absl::Duration since = replica_.RunTime(now) - silence;
  it->second.unanswered = std::min(it->second.unanswered.value_or(since), since);
}

// Drops the batches that no replica needs any more. All batches that an in-sync replica lacks are
// kept. A learner that is too far behind starts again with a new snapshot.
void Primary::TrimLog() {
  uint64_t keep = led_.log.newest();
  const auto needed = in_sync_.Needed();
  for (ReplicaId replica : needed) keep = std::min(keep, peers_.at(replica).acked);
  const bool no_memory = replica_.MemoryOf(replica_.self) >= MemoryLevel::kOverfull;
  const bool full = led_.log.bytes() > (no_memory ? kLogOfFullNodeBytesMax
                                                  : replica_.options.unacknowledged_bytes_max);
  for (auto& [id, peer] : peers_) {
    if (peer.in_isr || std::ranges::count(needed, id) > 0) continue;
    if (peer.stage != Peer::Stage::kStreaming && peer.stage != Peer::Stage::kSnapshot) continue;
    bool slow = led_.log.newest() - peer.acked > replica_.options.learner_lag_batches_max;
    bool far = peer.acked + 1 < led_.log.oldest();
    if (slow || full || far) {
      peer.Reset();  // The learner will start again, with a new snapshot.
    } else {
      keep = std::min(keep, peer.acked);
    }
  }
  for (ReplicaId replica : entry().isr) {
    if (replica != replica_.self) keep = std::min(keep, peers_.at(replica).acked);
  }
  led_.log.TrimTo(keep);
}

ReplicaMessage Primary::Make(absl::Time now, ReplicaId to, ReplicaBody body) const {
  const bool wants_lease = confirmations_.WantsLeases(now);
  return {.shard = replica_.shard,
          .lineage = replica_.lineage,
          .epoch = led_.epoch,
          .primary = replica_.self,
          .target = to,
          .stamp = absl::ToUnixNanos(now),
          .mark = led_.complete,
          .body = std::move(body),
          .no_lease = !wants_lease,
          .short_lease = wants_lease && WantsShortLease(now, to)};
}

// Returns true if the primary should ask the replica `from` for a short read lease instead of a
// long one (P4.7). With a slow replica, a short lease would end before it is renewed. So the
// replica must have answered fast lately, and no recent read may have needed the voters for lack of
// a lease.
bool Primary::WantsShortLease(absl::Time now, ReplicaId from) const {
  if (!replica_.pace.short_leases || confirmations_.AskedVotersLately(now)) return false;
  const PeerHealth* times = replica_.options.health;
  return times == nullptr || times->Slowest(from) <= replica_.short_lease.renewal;
}

void Primary::Send(absl::Time now, ReplicaId to, Peer& peer, ReplicaBody body,
                   ReplicaEffects& out) {
  out.send.push_back({to, Make(now, to, std::move(body))});
  peer.asked = now;
  peer.asked_short = out.send.back().message.short_lease;
  peer.mark = led_.complete;
  if (!peer.unanswered.has_value()) peer.unanswered = replica_.RunTime(now);
}

// Returns true if `peer` needs no heartbeats: the replica has everything, the primary needs nothing
// from it, and Tick() has nothing to decide (P3.24).
bool Primary::Rests(const Peer& peer) const {
  const bool answered = peer.asked != absl::InfinitePast() && !peer.unanswered.has_value();
  if (!replica_.pace.may_rest || !answered || peer.lost || peer.no_room) return false;
  // Keep sending heartbeats until the last read lease has expired. A read that finds a valid lease
  // does not restart the heartbeats, so the lease would not be renewed although reads have resumed.
  if (confirmations_.WantsLeases(peer.asked) || peer.lease_until > peer.asked) return false;
  const bool replicated = peer.held() == led_.log.newest() && peer.mark == led_.log.newest();
  return steady() && replicated && !replica_.no_room && !replica_.DiskIsBusy();
}

absl::Time Primary::NextHeartbeat(ReplicaId id, const Peer& peer) const {
  const bool runs = peer.in_isr || replica_.view.IsAlive(id);
  if (!runs || Rests(peer)) return absl::InfiniteFuture();
  return peer.NextHeartbeat(
      (peer.asked_short ? replica_.short_lease : replica_.long_lease).renewal);
}

void Primary::TickPeers(absl::Time now, ReplicaEffects& out) {
  BeginLearners();
  for (auto& [id, peer] : peers_) {
    ReadForLearner(peer);
    if (peer.forked && !Contains(entry().forked, id) && now >= NextHeartbeat(id, peer))
      out.propose.push_back(ReportFork{replica_.shard, led_.epoch, id});
    if (peer.listing != nullptr) peer.progress = now;  // Its report is here.
    const bool waits = peer.stage == Peer::Stage::kReporting || peer.awaited();
    const bool overdue =
        waits && now >= peer.progress + replica_.Patience(now, id, replica_.options.resend_after);
    if (peer.stage == Peer::Stage::kReporting && overdue) {
      Send(now, id, peer, ReportRequest{peer.scope, peer.request}, out);
      peer.progress = now;
      // The replica will answer this request with a report, and a report grants no lease. So also
      // send a heartbeat now: the answer to a heartbeat can grant a lease.
      peer.asked = absl::InfinitePast();
    } else if (peer.awaited() && overdue) {
      if (peer.stage == Peer::Stage::kStreaming) peer.sent = std::max(peer.acked, peer.taken);
      if (peer.feed.has_value()) peer.feed->Rewind();
      peer.progress = now;
    }
    if (now >= NextHeartbeat(id, peer)) Send(now, id, peer, Heartbeat{}, out);
  }
}

bool Primary::HasUnsentSnapshot(ReplicaId replica) const {
  auto it = peers_.find(replica);
  return it != peers_.end() && it->second.stage == Peer::Stage::kSnapshot &&
         it->second.feed->HasUnsent() && HasMemoryToLearn(replica);
}

void Primary::CollectSnapshotFor(absl::Time now, ReplicaId replica, size_t bytes,
                                 ReplicaEffects& out) {
  if (!HasUnsentSnapshot(replica)) return;
  Peer& peer = peers_.at(replica);
  if (!peer.awaited()) peer.progress = now;
  for (Snapshot& chunk : peer.feed->Collect(now, replica_.store, bytes)) {
    Send(now, replica, peer, std::move(chunk), out);
  }
  ReadForLearner(peer);
}

bool Primary::CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes) {
  auto it = peers_.find(rounds.target());
  if (it == peers_.end() || !HasUnsent(it->second)) return false;
  Peer& peer = it->second;
  Cut(now);
  if (peer.sent == led_.log.newest()) return dirty_;
  if (!peer.awaited()) peer.progress = now;
  const absl::Duration ran = replica_.RunTime(now);
  if (!peer.owes.has_value()) peer.owes = ran;
  if (!peer.unanswered.has_value()) peer.unanswered = ran;
  peer.mark = led_.complete;
  // A batch does all that a heartbeat does, except that it brings no lease (P4.6).
  if (!confirmations_.WantsLeases(now)) {
    peer.asked = now;
    peer.asked_short = false;
  }
  // The log keeps each batch that a replica may need again (P3.3).
  TROUPE_INVARIANT(led_.log.oldest() <= peer.acked + 1, led_.log.oldest(), peer.acked);
  // Sending resumes after the acknowledged batches, and covers only batches that exist (P3.3).
  TROUPE_INVARIANT(peer.acked <= peer.sent && peer.sent <= led_.log.newest(), peer.acked, peer.sent,
                   led_.log.newest());
  const size_t bytes_max =
      peer.in_isr ? kCollectBytesMax : std::min(kCollectBytesMax, learner_bytes);
  BatchHead head{.shard = replica_.shard,
                 .lineage = replica_.lineage,
                 .epoch = led_.epoch,
                 .mark = led_.complete,
                 .request = peer.request,
                 .durable = replica_.on_disk()};
  for (size_t bytes = 0; peer.sent < led_.log.newest() && bytes < bytes_max; ++peer.sent) {
    head.seq = std::max(peer.sent + 1, led_.log.oldest());
    const std::string_view updates = led_.log.BytesAt(head.seq);
    bytes += updates.size();
    AddInChunks(head, updates, rounds);
  }
  return HasUnsent(peer);
}

std::vector<ReplicaId> Primary::Peers() const {
  std::vector<ReplicaId> out;
  for (const auto& [id, peer] : peers_) out.push_back(id);
  return out;
}

}  // namespace troupe
