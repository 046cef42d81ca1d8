#include "troupe/actors/replication/primary.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/state_patch.h"

namespace troupe {

namespace {
// A batch has all changes of the shard (P6.24). Once they reach this size, calls that would change
// an actor wait until it is made.
constexpr size_t kChangedBytesMax = 8 << 20;
// The store copies so small a state. The actor and the store can then overwrite theirs.
constexpr size_t kCopiedStateBytesMax = 256;
constexpr size_t kResentStateBytesMax = 1 << 10;  // Of a durable actor, even if it is unchanged.
constexpr absl::Duration kPlanEvery = absl::Milliseconds(20);
}  // namespace

Primary::Primary(CopyState& copy, ActorSource& source, absl::Time now, ReplicaEffects& out)
    : copy_(copy),
      source_(source),
      led_{copy.view.entry.epoch,
           std::max(copy.not_before, copy.mutations.no_lease_wait
                                         ? absl::InfinitePast()
                                         : copy.grants.WaitUntil(copy.self, copy.mutations)),
           copy.position},
      in_sync_(copy, led_, peers_),
      handover_(copy, led_, source),
      confirmations_(copy) {
  OnMap(now, out);
}

void Primary::OnMap(absl::Time now, ReplicaEffects& out) {
  in_sync_.OnMap(now);
  handover_.OnMap(out);
  SyncPeers();
  TickPeers(now, out);
  TryReconcile(now, out);
  Progress(now, out);
}

// Once every in-sync copy has reported its version of each actor, makes the new primary's first
// batch, which brings all copies to the state of this copy (P3.9). The batch is built from the
// store, so it never contains changes of a method that is still running.
void Primary::TryReconcile(absl::Time now, ReplicaEffects& out) {
  if (!led_.collecting() || !in_sync_.PositionsAllowFirstBatch()) return;
  std::vector<CopyReport> reports;
  for (CopyId copy : entry().isr) {
    if (copy == copy_.self) continue;
    Peer& peer = peers_.at(copy);
    if (peer.stage != Peer::Stage::kReported) return;
    if (copy_.mutations.no_collection) peer.report.Begin(0);
    reports.push_back(peer.report.report());
  }
  if (ReadReported(reports)) return;
  RecycledString& batch = led_.log.Begin();
  for (const ActorId& actor : DifferingActors(copy_.store, reports)) {
    copy_.store.Restamp(actor, NextVersion()).Whole(now, actor).AppendTo(batch);
  }
  EndBatch(now);
  led_.phase = LedEpoch::Phase::kReconciling;
  for (auto& [id, peer] : peers_) {
    if (peer.stage == Peer::Stage::kReported) peer.stage = Peer::Stage::kStreaming;
  }
  SyncPeers();
  Progress(now, out);
}

// Returns true while the disk reads them. Otherwise a cold actor would count as erased (P3.29).
bool Primary::ReadReported(const std::vector<CopyReport>& reports) {
  if (!copy_.store.partial() || copy_.mutations.cold_taken_for_absent) return false;
  if (reading_ != nullptr) return !reading_->done;
  DiskRead read{.urgent = true};
  for (const CopyReport& report : reports) {
    for (const Report::Entry& entry : report.entries)
      read.ranges.push_back(IdRange::Only(entry.actor));
  }
  reading_ = copy_.ReadIfCold(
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
  uint64_t acked = copy_.Kept(led_.epoch, led_.log.newest());
  const bool needs_all_peers = peers_.empty() || steady();
  if (needs_all_peers) {
    for (const auto& [id, peer] : peers_) acked = std::min(acked, peer.held());
    if (acked <= led_.complete && !peers_.empty()) return;
  } else {
    for (CopyId copy : in_sync_.Needed()) acked = std::min(acked, peers_.at(copy).held());
  }
  led_.acked_by_all = std::max(led_.acked_by_all, acked);
  if (!needs_all_peers) acked = std::min(acked, in_sync_.PaceOfLearner());
  // A batch is complete when all needed copies have it and enough copies are in sync. Both
  // conditions must hold in the same map (P3.5).
  if (copy_.mutations.answer_early) acked = led_.log.newest();
  if (in_sync_.Enough() || copy_.mutations.min_isr_at_admission) {
    led_.complete = std::max(led_.complete, std::min(acked, led_.held_after));
  }
  if (copy_.mutations.answer_before_reconciled)
    led_.complete = std::max<uint64_t>(led_.complete, 1);
  copy_.store.RaiseMark(
      {led_.epoch, copy_.mutations.mark_ahead ? led_.log.newest() : led_.complete});
  needs_all_peers ? led_.log.TrimTo(acked) : TrimLog();

  if (led_.phase == LedEpoch::Phase::kReconciling && led_.complete >= 1 && now >= led_.wait_until) {
    led_.phase = LedEpoch::Phase::kServing;
    out.serving.push_back(ServingChange::kStart);
  }
}

std::shared_ptr<ActorStore::View> Primary::HoldBack() {
  if (!copy_.mutations.cut_not_held) led_.held_after = led_.log.newest();
  return copy_.OpenView();
}

void Primary::EndHold(absl::Time now, ReplicaEffects& out) {
  led_.held_after = UINT64_MAX;
  Progress(now, out);
}

bool Primary::steady() const {
  return serving() && !peers_.empty() && peers_.size() + 1 == entry().isr.size() &&
         in_sync_.Enough() && !in_sync_.pending() && !handover_.under_way() &&
         !copy_.mutations.answer_early && !copy_.mutations.mark_ahead;
}

// Returns true if this primary has a read lease from every copy that could be elected (P4.2).
bool Primary::Leased(absl::Time now) const {
  size_t held = 0, missing = 0;
  const auto count = [&](const CopySet& electable) {
    for (CopyId copy : electable) {
      if (copy != copy_.self) ++(peers_.at(copy).lease_until > now ? held : missing);
    }
  };
  count(entry().isr);
  count(entry().elr);
  if (in_sync_.pending() && !copy_.mutations.pending_not_electable) count(in_sync_.proposed());
  return missing == 0 || (held > 0 && copy_.mutations.leased_by_one);
}

void Primary::OnReadConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out) {
  if (confirmations_.OnConfirmed(now, id, out)) Progress(now, out);
}

absl::Status Primary::Admit(CallKind kind) const {
  if (in_sync_.LacksWitness()) {
    return absl::UnavailableError(absl::StrCat(
        "the primary of shard ", copy_.shard,
        " was read from a disk, and waits to be compared with another copy: start the nodes that "
        "are down; start one whose disk is lost under its old name, on an empty data directory"));
  }
  if (!serving()) {
    return absl::UnavailableError(
        absl::StrCat("shard ", copy_.shard, " is being taken over by a new primary",
                     WhyNoRoom().empty() ? "" : ", and the disks that it is kept on are full"));
  }
  if (absl::Status status = handover_.Admit(kind); !status.ok()) return status;
  if (kind == CallKind::kReadOnly) return absl::OkStatus();
  if (copy_.no_room && in_sync_.EnoughHaveRoom()) {
    return absl::UnavailableError(
        absl::StrCat("shard ", copy_.shard, ": the disk here is full, another copy takes over"));
  }
  if (!in_sync_.Enough()) {
    return absl::FailedPreconditionError(
        absl::StrCat("NotEnoughCopies: shard ", copy_.shard, " has ", entry().isr.size(),
                     " copies in sync, needs ", copy_.view.min_isr));
  }
  if (dirty_ && source_.ChangedBytes() >= kChangedBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the next batch of shard ", copy_.shard, " is full"));
  }
  uint64_t behind = led_.log.newest() - led_.complete;
  if (behind >= copy_.options.unacknowledged_batches_max ||
      led_.log.bytes() >= copy_.options.unacknowledged_bytes_max) {
    return absl::ResourceExhaustedError(
        absl::StrCat("shard ", copy_.shard, " has ", behind, " batches unacknowledged"));
  }
  return absl::OkStatus();
}

std::string Primary::WhyNoRoom() const {
  if (!copy_.disk.has_value() || in_sync_.EnoughHaveRoom()) return "";
  return absl::StrCat("the disks that shard ", copy_.shard,
                      " is kept on are full: nothing was done; call again when there is room");
}

bool Primary::MayReadLocally(absl::Time now) const {
  if (copy_.mutations.reads_without_lease) return true;
  // If this primary has proposed to move the shard, another copy may already be the primary. Its
  // read leases would then be void, so it must not rely on them (P3.14).
  return Leased(now) && !handover_.proposed();
}

ReadTicket Primary::StartRead(absl::Time now, ReplicaEffects& out) {
  if (StartLocalRead(now)) return {};
  if (confirmations_.AskCopiesFirst(now)) {
    for (auto& [id, peer] : peers_) peer.asked = absl::InfinitePast();
    TickPeers(now, out);
  }
  return {confirmations_.ForNewRead(now, out)};
}

// ---- Batches.

// Applies a change to the store, and appends it to `batch` if a copy or a disk will need that.
void Primary::Write(absl::Time now, const ActorId& actor, ActorChange&& change,
                    RecycledString& batch) {
  using StateForm = ActorUpdate::StateForm;
  const bool needed = !peers_.empty() || copy_.on_disk();
  const bool appends = !change.appended.empty();
  ActorStore::Entry* const found = copy_.store.EntryOf(actor);
  const StoredActor* const held = found && !found->second.tombstone() ? &found->second : nullptr;
  ActorUpdate update{
      .actor = actor, .version = NextVersion(), .books = appends ? change.appended : change.books};
  if (change.state != nullptr) update.state = *change.state;
  std::optional<std::string> patch;
  if (change.removed) {
    if (held == nullptr && !(copy_.store.partial() && IsColdRow(actor))) return;
    update = {.actor = actor, .kind = ActorUpdate::Kind::kTombstone, .version = update.version};
  } else if (held != nullptr) {
    update.kind = ActorUpdate::Kind::kDelta;
    update.base = held->version;
    if (appends) update.books_form = ActorUpdate::BooksForm::kAppended;
    if (needed) patch = MakePatch(*held->state, update.state);
    if (patch) update.state = *patch;
    update.state_form = patch          ? StateForm::kPatch
                        : change.state ? StateForm::kWhole
                                       : StateForm::kSame;
  }
  const bool shares = actor.type == kRowType || SizeOfRow(change.state) > kCopiedStateBytesMax;
  copy_.store.ApplyTo(found, now, update, shares ? change.state : nullptr);
  // A backup would have to read the base of a delta from its disk.
  if (copy_.disk && update.kind == ActorUpdate::Kind::kDelta && !appends &&
      (update.state_form == StateForm::kWhole || held->state->size() < kResentStateBytesMax))
    update = held->Whole(now, actor);
  if (copy_.mutations.record_outside_batch) update.books = {};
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
    if (copy_.store.VersionOf(actor) == version) continue;
    copy_.store.Restamp(actor, version).Whole(now, actor).AppendTo(batch);
  }
  if (changed) EndBatch(now);
}

void Primary::EndBatch(absl::Time now) {
  copy_.MoveTo(NextVersion());
  led_.log.Append();
  if (copy_.on_disk()) copy_.Keep(now, led_.log.At(led_.log.newest()));
}

void Primary::EndLoopTurn(absl::Time now, ReplicaEffects& out) {
  // Usually the next batch is made when another copy, or else the disk, has taken the last one.
  if ((peers_.empty() || in_sync_.Needed().empty()) && !copy_.DiskIsBusy()) Cut(now);
  Progress(now, out);
  PlanMove(now, out);
}

// ---- Timers, and changes that the coordinator must decide.

void Primary::Tick(absl::Time now, ReplicaEffects& out) {
  TickPeers(now, out);
  confirmations_.Tick(now, out);
  in_sync_.Repeat(now, out);
  PlanIsr(now, out);
  PlanMove(now, out);
  if (!handover_.proposed()) {
    if (std::optional<CopyId> next = in_sync_.Successor(now)) handover_.Resign(now, *next, out);
  }
  Progress(now, out);
}

absl::Time Primary::NextDeadline() const {
  absl::Time next =
      std::min({in_sync_.NextDeadline(), handover_.NextDeadline(), confirmations_.NextDeadline()});
  for (const auto& [id, peer] : peers_) {
    next = std::min(next, NextHeartbeat(id, peer));
    // Tick() checks whether a learner can now become an in-sync copy or get its snapshot. So while
    // there is such a learner, call Tick() at least every kPlanEvery. The heartbeats are not enough
    // for this, because none is due while batches are being sent.
    const bool learns = peer.stage == Peer::Stage::kStreaming || peer.stage == Peer::Stage::kIdle;
    if (!peer.in_isr && learns && !in_sync_.pending() && Contains(entry().learners, id) &&
        !in_sync_.DoesWithout(id)) {
      next = std::min(next, planned_ + kPlanEvery);
    }
    bool waits = peer.awaited() || peer.stage == Peer::Stage::kReporting;
    if (waits) {
      next =
          std::min(next, peer.progress + copy_.Patience(planned_, id, copy_.options.resend_after));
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
  if (handover_.proposed()) return;  // The in-sync copies must not change during a move (P3.14).
  if (std::optional<AlterIsr> change = in_sync_.Plan(now)) {
    SyncPeers();
    out.propose.push_back(*std::move(change));
  }
}

absl::Status Primary::BeginMove(absl::Time now, CopyId to, ReplicaEffects& out) {
  absl::Status begun = handover_.Begin(now, to);
  if (begun.ok()) PlanMove(now, out);
  return begun;
}

// Continues the move of the shard, if there is one. Proposes the move once all in-sync copies have
// all changes.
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

}  // namespace troupe
