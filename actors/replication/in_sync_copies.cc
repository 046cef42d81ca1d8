#include "troupe/actors/replication/in_sync_copies.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// A learner (a copy that is catching up) may be at most this many batches behind when the primary
// proposes to make it an in-sync copy. The limit is low, because from that proposal on, every
// answer to a caller waits for this copy.
constexpr uint64_t kJoinLag = 2;

// Answers stop waiting for a learner that has acknowledged nothing for kAdmissionLimit. The next
// attempt begins after kAdmissionPause.
constexpr absl::Duration kAdmissionLimit = absl::Milliseconds(500);
constexpr absl::Duration kAdmissionPause = absl::Seconds(5);

}  // namespace

void InSyncCopies::OnMap(absl::Time now) {
  if (alter_.has_value() && entry().isr_version > alter_->command.isr_version) alter_.reset();
  if (Enough()) {
    below_since_.reset();
  } else if (!below_since_.has_value()) {
    below_since_ = copy_.RunTime(now);
  }
}

absl::InlinedVector<CopyId, 8> InSyncCopies::Needed() const {
  absl::InlinedVector<CopyId, 8> needed;  // May name a copy twice.
  for (CopyId copy : entry().isr) {
    if (copy_.mutations.released_by_shrink && pending() && !Contains(proposed(), copy)) continue;
    if (copy != copy_.self) needed.push_back(copy);
  }
  if (pending() && !copy_.mutations.no_union && !copy_.mutations.released_by_shrink) {
    std::ranges::remove_copy(proposed(), std::back_inserter(needed), copy_.self);
  }
  return needed;
}

uint64_t InSyncCopies::PaceOfLearner() const {
  if (!admission_.has_value() || !Follows(admission_->copy)) return UINT64_MAX;
  return admission_->acked + admission_->half_batches / 2;
}

// ---- Disks that were set back.

bool InSyncCopies::LacksWitness() const {
  if (!copy_.unchecked) return false;
  const CopySet others = OthersElectable();
  return !others.empty() && std::ranges::none_of(others, [this](CopyId copy) {
    return peers_.at(copy).position.has_value();
  });
}

// Returns the electable copy with the newest batch, if this copy is unchecked and lacks this batch.
// Otherwise returns 0. A copy on a live node is preferred.
CopyId InSyncCopies::Ahead() const {
  if (!copy_.unchecked) return 0;
  CopyId ahead = 0;
  std::pair<bool, Version> best;
  for (CopyId copy : OthersElectable()) {
    const std::pair rank{copy_.view.IsAlive(copy), peers_.at(copy).position.value_or(Version())};
    if (rank.second <= copy_.position || rank <= best) continue;
    ahead = copy;
    best = rank;
  }
  return ahead;
}

bool InSyncCopies::PositionsAllowFirstBatch() const {
  if (!copy_.on_disk()) return true;
  for (CopyId copy : Without(entry().isr, copy_.self)) {
    const Peer& peer = peers_.at(copy);
    if (!peer.position.has_value() || peer.lost) return false;
  }
  return !LacksWitness() && Ahead() == 0;
}

// ---- Room on the disks.

bool InSyncCopies::HasRoom(CopyId copy) const {
  if (copy == copy_.self) return !copy_.no_room;
  const auto peer = peers_.find(copy);
  return peer != peers_.end() && !peer->second.no_room;
}

bool InSyncCopies::EnoughHaveRoom() const {
  const auto& isr = entry().isr;
  const auto count = std::ranges::count_if(isr, [this](CopyId copy) { return HasRoom(copy); });
  return static_cast<size_t>(count) >= std::min<size_t>(copy_.view.min_isr, isr.size());
}

// Returns true if there would be enough in-sync copies with room on their disks once all learners
// have caught up. If the disk of this primary is full, it cannot bring learners in sync itself, but
// another primary can.
bool InSyncCopies::EnoughWouldHaveRoom() const {
  const CopySet all = Union(entry().isr, entry().learners);
  const auto count = std::ranges::count_if(
      all, [this](CopyId copy) { return copy_.view.IsUp(copy) && HasRoom(copy); });
  return static_cast<size_t>(count) >= copy_.view.min_isr;
}

// ---- Slow nodes (P3.25).

// Counts the in-sync copies, without `but`, that are prompt and will stay.
size_t InSyncCopies::CountPrompt(CopyId but) const {
  return static_cast<size_t>(std::ranges::count_if(entry().isr, [&](CopyId copy) {
    return copy != but && copy_.view.IsUp(copy) && HasRoom(copy) && !copy_.IsSlow(copy);
  }));
}

// Returns true if all backups find this node slow, and the shard can do without it.
bool InSyncCopies::IsSlowItself() const {
  const PeerHealth* health = copy_.options.health;
  const auto agrees = [&](CopyId copy) {
    return copy == copy_.self || health->FindsUsSlow(copy, copy_.kept());
  };
  if (health == nullptr || !std::ranges::all_of(entry().isr, agrees)) return false;
  const size_t backups = CountPrompt(copy_.self);
  // Even if this copy must stay in sync, the next primary would not wait for its reads.
  const bool reads = copy_.disk.has_value() && copy_.disk->IsReading();
  return backups > 0 && backups + (reads ? 1 : 0) >= copy_.view.min_isr;
}

bool InSyncCopies::HasSlowOne() const {
  const auto spare = [this](CopyId copy) { return DoesWithout(copy); };
  return !pending() && (std::ranges::any_of(entry().isr, spare) || IsSlowItself());
}

// ---- Which copies leave and join.

bool InSyncCopies::IsSilent(absl::Time now, CopyId copy) const {
  const Peer& peer = peers_.at(copy);
  if (!peer.unanswered.has_value() && !peer.owes.has_value()) return false;
  const FailureTimes& times = copy_.options.times;
  absl::Duration limit = copy_.Patience(now, copy, times.silence);
  // Callers get no answer before every in-sync copy has acknowledged the change, so a silent copy
  // delays all callers. If enough copies (min_isr) are in sync without the silent one, it is
  // removed sooner.
  if (entry().isr.size() > copy_.view.min_isr) limit = std::min(limit, times.silence_of_spare);
  if (peer.unanswered.has_value() && copy_.RunTime(now) - *peer.unanswered > limit) return true;
  // The copy responds, but its disk may be slow or full (P3.19). A copy with a full disk is not
  // removed from the in-sync set if too few copies with free space would remain. It catches up once
  // it has space again.
  // Exception: a new primary that has free space and does not serve yet always removes such a copy.
  // The copy cannot store that primary's first batch, and no replacement may join the set until all
  // in-sync copies have this batch.
  if (peer.no_room && !EnoughHaveRoom() && (led_.serving() || copy_.no_room)) return false;
  if (!copy_.disk.has_value() || !peer.owes.has_value()) return false;
  // After the time `answer`, the other copies have tried the same write, and have said whether
  // their disks are full, too.
  return copy_.RunTime(now) - *peer.owes > (peer.no_room ? times.answer : copy_.DiskLimit(copy));
}

CopySet InSyncCopies::Silent(absl::Time now) const {
  CopySet silent;
  for (CopyId copy : Without(entry().isr, copy_.self)) {
    if (peers_.at(copy).lost || IsSilent(now, copy)) silent.push_back(copy);
  }
  return silent;
}

// Returns true if the primary sends every batch to the copy, and the copy can apply the batches.
bool InSyncCopies::Follows(CopyId copy) const {
  auto peer = peers_.find(copy);
  return peer != peers_.end() && peer->second.stage == Peer::Stage::kStreaming &&
         !peer->second.lost;
}

// Returns true if copies may be added to the in-sync set now (P3.9). All present in-sync copies
// must have this primary's first batch, and the read leases of earlier primaries must have expired.
// A newly added copy does not know of these leases, so if it were elected primary, it would not
// wait for them to expire.
bool InSyncCopies::MayGrow(absl::Time now) const {
  const bool ready = !led_.collecting() && led_.acked_by_all >= 1 && now >= led_.wait_until;
  return ready || copy_.mutations.grow_in_lease_wait;
}

// Returns true if the learner (a copy that is catching up) has every change that may already have
// been confirmed to a caller (P3.8).
bool InSyncCopies::HasAllThatCounts(const Peer& peer) const {
  return peer.stage == Peer::Stage::kStreaming &&
         peer.acked >= std::max<uint64_t>(led_.complete, 1);
}

CopySet InSyncCopies::ReadyToJoin(absl::Time now) const {
  CopySet ready;
  if (!MayGrow(now)) return ready;
  for (CopyId copy : entry().learners) {
    if (copy == copy_.self || !copy_.view.IsUp(copy) || DoesWithout(copy)) continue;
    const Peer& peer = peers_.at(copy);
    const bool let_in =
        admission_.has_value() && admission_->copy == copy && admission_->half_batches < 2;
    const bool near = let_in || peer.acked + kJoinLag >= led_.log.newest();
    if ((HasAllThatCounts(peer) && near) || copy_.mutations.grow_before_tail) ready.push_back(copy);
  }
  return ready;
}

// Helps one learner (a copy that is catching up) to become an in-sync copy (P3.8). To join, it
// needs every batch on which an answer depends. Under load it never gets there, because the newest
// batches are always still on their way to it, and a primary that waits for nobody may even make
// them faster than the link carries them. So answers may be only so many batches ahead of the
// learner, and that lead shrinks by one for every two batches that it acknowledges. The lead begins
// at twice the backlog, so a learner that catches up by itself delays nothing until it is near.
void InSyncCopies::PlanAdmission(absl::Time now) {
  auto follows = [&](CopyId copy) {
    return Contains(entry().learners, copy) && copy_.view.IsUp(copy) && Follows(copy) &&
           !DoesWithout(copy);
  };
  const auto widest_lead = [&](uint64_t acked) { return 4 * (led_.log.newest() - acked); };
  if (admission_.has_value() && follows(admission_->copy)) {
    auto& [copy, acked, since, lead] = *admission_;
    const uint64_t gained = peers_.at(copy).acked - std::min(acked, peers_.at(copy).acked);
    acked += gained;
    lead = std::min(lead - std::min(lead, gained), widest_lead(acked));
    if (gained > 0 || acked == led_.log.newest()) since = now;
    if (now < since + kAdmissionLimit) return;
  }
  if (std::exchange(admission_, std::nullopt)) next_admission_ = now + kAdmissionPause;
  if (!MayGrow(now) || now < next_admission_) return;
  for (CopyId copy : entry().learners) {
    if (!follows(copy)) continue;
    const uint64_t acked = peers_.at(copy).acked;
    admission_ = Admission{copy, acked, now, widest_lead(acked)};
    return;
  }
}

std::optional<AlterIsr> InSyncCopies::Plan(absl::Time now) {
  if (alter_.has_value()) return std::nullopt;  // One change at a time (P3.6).
  // With min_isr 1, a removed copy could not be elected any more, though it may be the only one
  // that has all acknowledged batches (P3.27).
  if (copy_.view.min_isr == 1 && (LacksWitness() || Ahead() != 0)) return std::nullopt;
  CopySet silent = Silent(now);
  CopySet wanted = entry().isr;
  if (!silent.empty()) {
    for (CopyId copy : silent) {
      if (copy_.options.health != nullptr && !peers_.at(copy).lost) {
        copy_.options.health->OnGivenUp(copy);
      }
    }
    std::erase_if(wanted, [&](CopyId copy) { return Contains(silent, copy); });
  } else {
    PlanAdmission(now);
    std::erase_if(wanted, [this](CopyId copy) { return DoesWithout(copy); });
    wanted = Union(wanted, ReadyToJoin(now));
  }
  if (wanted == entry().isr) return std::nullopt;
  admission_.reset();
  alter_ = PendingAlter{
      {copy_.shard, copy_.self, led_.epoch, entry().isr_version, wanted}, wanted, now, now};
  return alter_->command;
}

// Resends the pending proposal to change the in-sync set, until the cluster map shows its outcome
// (P3.6). If a copy that the proposal would add has become unavailable, sends a withdrawal instead,
// which invalidates the proposal. Until the map shows the outcome, the proposed copies still count
// as in sync.
void InSyncCopies::Repeat(absl::Time now, ReplicaEffects& out) {
  if (!alter_.has_value() || now < alter_->sent + copy_.options.repeat_after) return;
  if (copy_.mutations.pending_times_out && now > alter_->since + 2 * copy_.options.repeat_after) {
    alter_.reset();
    return;
  }
  for (CopyId copy : alter_->members) {
    if (copy == copy_.self || Contains(entry().isr, copy)) continue;
    bool there = copy_.view.IsUp(copy) && Contains(entry().learners, copy) && !IsSilent(now, copy);
    if (!there) alter_->command = Withdrawal(copy_, led_.epoch);
  }
  alter_->sent = now;
  out.propose.push_back(alter_->command);
}

absl::Time InSyncCopies::NextDeadline() const {
  return alter_.has_value() ? alter_->sent + copy_.options.repeat_after : absl::InfiniteFuture();
}

// Another copy should become primary for one of four reasons: there have been too few in-sync
// copies for a while (P3.10), the disk of this copy cannot write while another disk might (P3.19),
// this node is slow (P3.25), or this copy is unchecked and the other one has newer batches (P3.27).
// In the first case, this copy stays the primary if a learner may soon be in sync.
std::optional<CopyId> InSyncCopies::Successor(absl::Time now) const {
  if (const CopyId ahead = Ahead(); copy_.view.IsAlive(ahead) && !alter_.has_value()) return ahead;
  if (!alter_.has_value() && IsSlowItself()) return 0;
  // Decide whether this primary should step down because of its disk. If the disk is full: yes,
  // once that has lasted for a moment and enough other copies have free space. If it is not
  // full: yes, if a write has been pending for too long.
  const bool unwritten =
      copy_.no_room ? copy_.RunTime(now) - copy_.no_room_since > copy_.options.times.answer &&
                          (EnoughHaveRoom() || EnoughWouldHaveRoom())
                    : copy_.DiskIsBusy() && copy_.DiskOwes(now) > copy_.DiskLimit(copy_.self);
  if ((!below_since_.has_value() && !unwritten) || alter_.has_value()) return std::nullopt;
  if (!unwritten) {
    if (copy_.RunTime(now) - *below_since_ < copy_.options.times.resign) return std::nullopt;
    for (CopyId copy : LacksWitness() ? CopySet() : entry().learners) {
      if (copy != copy_.self && copy_.view.IsUp(copy) && !IsSilent(now, copy)) return std::nullopt;
    }
  }
  bool other = false;
  // The next primary, or 0 if the coordinator should choose one. If the disk of this copy is full,
  // the next primary must have room on its disk.
  CopyId to = 0;
  // A copy that stands still would keep the shard, and no other copy could catch up from it.
  const auto stands_still = [health = copy_.options.health](CopyId copy) {
    return health != nullptr && health->StandsStill(copy);
  };
  const CopySet others = OthersElectable();
  for (CopyId copy : others) {
    if (!copy_.view.IsUp(copy) || stands_still(copy)) continue;
    other = true;
    if (!copy_.no_room && std::ranges::any_of(others, stands_still)) to = copy;
    if (copy_.no_room && HasRoom(copy)) to = copy;
  }
  if (!other || (copy_.no_room && unwritten && to == 0)) return std::nullopt;
  return to;
}

}  // namespace troupe
