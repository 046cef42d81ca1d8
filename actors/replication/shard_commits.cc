#include "troupe/actors/replication/shard_commits.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/replication/saved_state.h"
#include "troupe/runtime/invariant.h"

namespace troupe {

ChangedActor::~ChangedActor() {
  // Otherwise the next batch would lack the actor's changes, and have their effects.
  TROUPE_INVARIANT(bytes_ == 0, bytes_);
}

ShardCommits::ShardCommits(Clock& clock, ShardReplica& replica, Owner& owner)
    : clock_(clock),
      replica_(replica),
      owner_(owner),
      lineage_(replica.view().entry.lineage),
      epoch_(replica.epoch()) {
  // The store has all answered changes only once the replica has been reconciled (P3.9).
  TROUPE_INVARIANT(replica.serving(), replica.shard(), epoch_);
}

void ShardCommits::Close() {
  open_ = false;
  held_.FailAll();
}

OwnedRead ShardCommits::ReadFromDisk(DiskRead read, PendingRead::Then then) {
  OwnedRead pending;
  owner_.Do([&](auto& out) {
    pending = replica_.Read(clock_.Now(), std::move(read), std::move(then), out);
  });
  return pending;
}

// ---- The next batch

uint64_t ShardCommits::Add(ChangedActor& actor, size_t bytes) {
  if (actor.bytes_ == 0) {
    actor.index_ = static_cast<uint32_t>(listed_.size());
    listed_.push_back(&actor);
    AskForAwaitedBatch();
  }
  changed_bytes_ -= actor.bytes_;
  actor.bytes_ = static_cast<uint32_t>(std::clamp<size_t>(bytes, 1, UINT32_MAX));
  changed_bytes_ += actor.bytes_;
  return newest_batch_;
}

void ShardCommits::Stage(ChangedActor& actor) {
  if (std::exchange(actor.bytes_, 0) == 0) return;
  // An actor stays at its place in the list until a batch takes its changes.
  TROUPE_INVARIANT(actor.index_ < listed_.size() && listed_[actor.index_] == &actor, actor.index_);
  listed_[actor.index_] = nullptr;
  Stage(actor.id(), actor.TakeChange());
}

void ShardCommits::Stage(const ActorId& actor, ActorChange change) {
  ActorChange& older = staged_[actor];
  if (change.patched != nullptr) change.state = std::exchange(change.patched, nullptr)->bytes();
  if (change.state == nullptr) change.state = older.state;
  change.rows.Merge(std::move(older.rows));
  older = std::move(change);
}

void ShardCommits::Store(const ActorId& actor, const StoredActor* stored) {
  if (stored == nullptr) {
    Stage(actor, {.removed = true});
  } else {
    changed_bytes_ += stored->state->size() + stored->books.size();
    Stage(actor, {.state = stored->state, .books = stored->books});
  }
  AskForAwaitedBatch();
}

uint64_t ShardCommits::AskForBatch() {
  if (!serves()) return UINT64_MAX;  // No batch with this number ever becomes safe.
  owner_.OnBatchWanted();
  return replica_.MarkDirty();
}

void ShardCommits::TakeChanges(uint64_t batch, ActorSource::Take take) {
  // The changes go into the very batch for which their answers wait, and into no later epoch.
  TROUPE_INVARIANT(serves() && ((listed_.empty() && staged_.empty()) || batch == newest_batch_),
                   shard(), epoch_, batch, newest_batch_);
  for (ChangedActor* actor : listed_) {
    if (actor == nullptr) continue;
    actor->bytes_ = 0;
    ActorChange change = actor->TakeChange();
    if (staged_.empty()) {
      take(actor->id(), std::move(change));
    } else {
      Stage(actor->id(), std::move(change));  // A batch has each actor at most once.
    }
  }
  for (auto& [actor, change] : staged_) take(actor, std::move(change));
  staged_.clear();
  listed_.clear();
  changed_bytes_ = 0;
}

// ---- What waits for a batch

ReadTicket ShardCommits::StartRead() {
  const absl::Time now = clock_.Now();
  ReadTicket ticket;
  if (!replica_.StartLocalRead(now))
    owner_.Do([&](auto& out) { ticket = replica_.StartRead(now, out); });
  return ticket;
}

SafePoint ShardCommits::Safe() const {
  return serves() ? replica_.Safe([this] { return clock_.Now(); }) : SafePoint();
}

void ShardCommits::Hold(SafePoint needed, HeldAnswers::Done done) {
  if (!open_ || IsSafe(needed)) return done(open_);
  if (held_.empty()) went_on_ = absl::InfiniteFuture();
  held_.Hold(needed, std::move(done));
}

void ShardCommits::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, SafePoint needed) {
  if (IsSafe(needed)) return call->Finish(std::move(outcome));
  Hold(needed, [call = kj::mv(call), outcome = std::move(outcome)](bool safe) mutable {
    if (safe) call->Finish(std::move(outcome));
  });
}

void ShardCommits::AnswerRead(kj::Own<InboundCall> call, Payload results, Version newest) {
  const ReadTicket ticket = StartRead();
  Answer(kj::mv(call), std::move(results), {replica_.BatchOf(newest), ticket.confirmation});
}

uint64_t ShardCommits::Release() {
  const SafePoint safe = Safe();
  if (held_.Release(safe)) went_on_ = absl::InfiniteFuture();
  return safe.batch;
}

}  // namespace troupe
