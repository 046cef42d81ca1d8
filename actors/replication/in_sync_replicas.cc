#include "troupe/actors/replication/in_sync_replicas.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// A learner (a replica that is catching up) may be at most this many batches behind when the
// primary proposes to make it an in-sync replica. The limit is low, because from that proposal on,
// every answer to a caller waits for this replica.
constexpr uint64_t kJoinLag = 2;

// Answers stop waiting for a learner that has acknowledged nothing for kAdmissionLimit. The next
// attempt begins after kAdmissionPause.
constexpr absl::Duration kAdmissionLimit = absl::Milliseconds(500);
constexpr absl::Duration kAdmissionPause = absl::Seconds(5);

}  // namespace

void InSyncReplicas::OnMap(absl::Time now) {
  if (alter_.has_value() && entry().isr_version > alter_->command.isr_version) alter_.reset();
  if (Enough()) {
    below_since_.reset();
  } else if (!below_since_.has_value()) {
    below_since_ = replica_.RunTime(now);
  }
}

absl::InlinedVector<ReplicaId, 8> InSyncReplicas::Needed() const {
  absl::InlinedVector<ReplicaId, 8> needed;  // May name a replica twice.
  for (ReplicaId id : entry().isr) {
    if (id != replica_.self) needed.push_back(id);
  }
  if (pending() && !Mutated(kNoUnion)) {
    std::ranges::remove_copy(proposed(), std::back_inserter(needed), replica_.self);
  }
  return needed;
}

uint64_t InSyncReplicas::PaceOfLearner() const {
  if (!admission_.has_value() || !Follows(admission_->id)) return UINT64_MAX;
  return admission_->acked + admission_->half_batches / 2;
}

// ---- Disks that were set back.

bool InSyncReplicas::LacksWitness() const {
  if (!replica_.unchecked) return false;
  const ReplicaSet others = OthersElectable();
  return !others.empty() && std::ranges::none_of(others, [this](ReplicaId id) {
    return peers_.at(id).position.has_value();
  });
}

// Returns the electable replica with the newest batch, if this replica is unchecked and lacks this
// batch. Otherwise returns 0. A replica on a live node is preferred.
ReplicaId InSyncReplicas::Ahead() const {
  if (!replica_.unchecked) return 0;
  ReplicaId ahead = 0;
  std::pair<bool, Version> best;
  for (ReplicaId id : OthersElectable()) {
    const std::pair rank{replica_.view.IsAlive(id), peers_.at(id).position.value_or(Version())};
    if (rank.second <= replica_.position || rank <= best) continue;
    ahead = id;
    best = rank;
  }
  return ahead;
}

bool InSyncReplicas::PositionsAllowFirstBatch() const {
  if (!replica_.on_disk()) return true;
  for (ReplicaId id : Without(entry().isr, replica_.self)) {
    const Peer& peer = peers_.at(id);
    if (!peer.position.has_value() || peer.lost) return false;
  }
  return !LacksWitness() && Ahead() == 0;
}

// ---- Room on the disks.

bool InSyncReplicas::HasRoom(ReplicaId id) const {
  if (id == replica_.self) return !replica_.no_room;
  const auto peer = peers_.find(id);
  return peer != peers_.end() && !peer->second.no_room;
}

bool InSyncReplicas::EnoughHaveRoom() const {
  const auto& isr = entry().isr;
  const auto count = std::ranges::count_if(isr, [this](ReplicaId id) { return HasRoom(id); });
  return static_cast<size_t>(count) >= std::min<size_t>(replica_.view.min_isr, isr.size());
}

// Returns true if there would be enough in-sync replicas with room on their disks once all learners
// have caught up. If the disk of this primary is full, it cannot bring learners in sync itself, but
// another primary can.
bool InSyncReplicas::EnoughWouldHaveRoom() const {
  const ReplicaSet all = Union(entry().isr, entry().learners);
  const auto count = std::ranges::count_if(
      all, [this](ReplicaId id) { return replica_.view.IsUp(id) && HasRoom(id); });
  return static_cast<size_t>(count) >= replica_.view.min_isr;
}

// ---- Slow nodes (P3.25).

// Counts the in-sync replicas other than `but` that are not slow, have room, and are not draining.
size_t InSyncReplicas::CountPrompt(ReplicaId but) const {
  return static_cast<size_t>(std::ranges::count_if(entry().isr, [&](ReplicaId id) {
    return id != but && replica_.view.IsUp(id) && HasRoom(id) && !replica_.IsSlow(id);
  }));
}

// Returns true if all followers find this node slow, and the shard can do without it.
bool InSyncReplicas::IsSlowItself() const {
  const PeerHealth* health = replica_.options.health;
  const auto agrees = [&](ReplicaId id) {
    return id == replica_.self || health->FindsUsSlow(id, replica_.kept());
  };
  if (health == nullptr || !std::ranges::all_of(entry().isr, agrees)) return false;
  const size_t followers = CountPrompt(replica_.self);
  // While this replica waits for a read of its disk, it counts itself, too. Even if it must stay in
  // sync, a new primary would not have to wait for these reads.
  const bool reads = replica_.disk.has_value() && replica_.disk->IsReading();
  return followers > 0 && followers + (reads ? 1 : 0) >= replica_.view.min_isr;
}

bool InSyncReplicas::HasSlowOne() const {
  const auto spare = [this](ReplicaId id) { return DoesWithout(id); };
  return !pending() && (std::ranges::any_of(entry().isr, spare) || IsSlowItself());
}

// ---- Which replicas leave and join.

bool InSyncReplicas::IsSilent(absl::Time now, ReplicaId id) const {
  const Peer& peer = peers_.at(id);
  if (!peer.unanswered.has_value() && !peer.owes.has_value()) return false;
  const FailureTimes& times = replica_.options.times;
  absl::Duration limit = replica_.Patience(now, id, times.silence);
  // Callers get no answer before every in-sync replica has acknowledged the change, so a silent
  // replica delays all callers. If enough replicas (min_isr) are in sync without the silent one, it
  // is removed sooner.
  if (entry().isr.size() > replica_.view.min_isr) limit = std::min(limit, times.silence_of_spare);
  if (peer.unanswered.has_value() && replica_.RunTime(now) - *peer.unanswered > limit) return true;
  // The replica responds, but its disk may be slow or full (P3.19). A replica with a full disk is
  // not removed from the in-sync set if too few replicas with free space would remain. It catches
  // up once it has space again. Exception: a new primary that has free space and does not serve yet
  // always removes such a replica. The replica cannot store that primary's first batch, and no
  // replacement may join the set until all in-sync replicas have this batch.
  if (peer.no_room && !EnoughHaveRoom() && (led_.serving() || replica_.no_room)) return false;
  if (!replica_.disk.has_value() || !peer.owes.has_value()) return false;
  // After the time `answer`, the other replicas have tried the same write, and have said whether
  // their disks are full, too.
  return replica_.RunTime(now) - *peer.owes >
         (peer.no_room ? times.answer : replica_.DiskLimit(id));
}

ReplicaSet InSyncReplicas::Silent(absl::Time now) const {
  ReplicaSet silent;
  for (ReplicaId id : Without(entry().isr, replica_.self)) {
    if (peers_.at(id).lost || IsSilent(now, id)) silent.push_back(id);
  }
  return silent;
}

// Returns true if the primary sends every batch to the replica, and the replica can apply the
// batches.
bool InSyncReplicas::Follows(ReplicaId id) const {
  auto peer = peers_.find(id);
  return peer != peers_.end() && peer->second.stage == Peer::Stage::kStreaming &&
         !peer->second.lost;
}

// Returns true if replicas may be added to the in-sync set now (P3.9). All present in-sync replicas
// must have this primary's first batch, and the read leases of earlier primaries must have expired.
// A newly added replica does not know of these leases, so if it were elected primary, it would not
// wait for them to expire.
bool InSyncReplicas::MayGrow(absl::Time now) const {
  const bool ready = !led_.collecting() && led_.acked_by_all >= 1 && now >= led_.wait_until;
  return ready || Mutated(kGrowInLeaseWait);
}

// Returns true if the learner (a replica that is catching up) has every change that may already
// have been confirmed to a caller (P3.8).
bool InSyncReplicas::HasAllThatCounts(const Peer& peer) const {
  return peer.stage == Peer::Stage::kStreaming &&
         peer.acked >= std::max<uint64_t>(led_.complete, 1);
}

ReplicaSet InSyncReplicas::ReadyToJoin(absl::Time now) const {
  ReplicaSet ready;
  if (!MayGrow(now)) return ready;
  for (ReplicaId id : entry().learners) {
    if (id == replica_.self || !replica_.view.IsUp(id) || DoesWithout(id)) continue;
    const Peer& peer = peers_.at(id);
    const bool let_in =
        admission_.has_value() && admission_->id == id && admission_->half_batches < 2;
    const bool near = let_in || peer.acked + kJoinLag >= led_.log.newest();
    if ((HasAllThatCounts(peer) && near) || Mutated(kGrowBeforeTail)) ready.push_back(id);
  }
  return ready;
}

// Helps one learner (a replica that is catching up) to become an in-sync replica (P3.8). To join,
// it needs every batch on which an answer depends. Under load it never gets there, because the
// newest batches are always still on their way to it, and a primary that waits for nobody may even
// make them faster than the link carries them. So answers may be only so many batches ahead of the
// learner, and that lead shrinks by one for every two batches that it acknowledges. The lead begins
// at twice the backlog, so a learner that catches up by itself delays nothing until it is near.
void InSyncReplicas::PlanAdmission(absl::Time now) {
  auto follows = [&](ReplicaId id) {
    return Contains(entry().learners, id) && replica_.view.IsUp(id) && Follows(id) &&
           !DoesWithout(id);
  };
  const auto widest_lead = [&](uint64_t acked) { return 4 * (led_.log.newest() - acked); };
  if (admission_.has_value() && follows(admission_->id)) {
    auto& [id, acked, since, lead] = *admission_;
    const uint64_t gained = peers_.at(id).acked - std::min(acked, peers_.at(id).acked);
    acked += gained;
    lead = std::min(lead - std::min(lead, gained), widest_lead(acked));
    if (gained > 0 || acked == led_.log.newest()) since = now;
    if (now < since + kAdmissionLimit) return;
  }
  if (std::exchange(admission_, std::nullopt)) next_admission_ = now + kAdmissionPause;
  if (!MayGrow(now) || now < next_admission_) return;
  for (ReplicaId id : entry().learners) {
    if (!follows(id)) continue;
    const uint64_t acked = peers_.at(id).acked;
    admission_ = Admission{id, acked, now, widest_lead(acked)};
    return;
  }
}

std::optional<AlterIsr> InSyncReplicas::Plan(absl::Time now) {
  if (alter_.has_value()) return std::nullopt;  // One change at a time (P3.6).
  // With min_isr 1, a removed replica could not be elected any more, though it may be the only one
  // that has all acknowledged batches (P3.27).
  if (replica_.view.min_isr == 1 && (LacksWitness() || Ahead() != 0)) return std::nullopt;
  ReplicaSet silent = Silent(now);
  ReplicaSet wanted = entry().isr;
  if (!silent.empty()) {
    for (ReplicaId id : silent) {
      if (replica_.options.health != nullptr && !peers_.at(id).lost) {
        replica_.options.health->OnGivenUp(id);
      }
    }
    std::erase_if(wanted, [&](ReplicaId id) { return Contains(silent, id); });
  } else {
    PlanAdmission(now);
    std::erase_if(wanted, [this](ReplicaId id) { return DoesWithout(id); });
    wanted = Union(wanted, ReadyToJoin(now));
  }
  if (wanted == entry().isr) return std::nullopt;
  for (ReplicaId id : wanted) {
    if (Contains(entry().isr, id)) continue;
    // A replica can be elected as soon as it is proposed. So it must have the first batch and
    // every batch on which an answer depends (P3.8).
    const uint64_t held = peers_.at(id).held();
    TROUPE_INVARIANT(held >= 1 && held >= led_.complete, id, held, led_.complete);
    // It would not wait for the leases of earlier primaries, so they must have ended (P3.9).
    TROUPE_INVARIANT(now >= led_.wait_until, id, now, led_.wait_until);
  }
  admission_.reset();
  alter_ = PendingAlter{
      {replica_.shard, replica_.self, led_.epoch, entry().isr_version, wanted}, wanted, now};
  return alter_->command;
}

// Resends the pending proposal to change the in-sync set, until the cluster map shows its outcome
// (P3.6). If a replica that the proposal would add has become unavailable, sends a withdrawal
// instead, which invalidates the proposal. Until the map shows the outcome, the proposed replicas
// still count as in sync.
void InSyncReplicas::Retry(absl::Time now, ReplicaEffects& out) {
  if (!alter_.has_value() || now < alter_->sent + replica_.options.retry_after) return;
  for (ReplicaId id : alter_->members) {
    if (id == replica_.self || Contains(entry().isr, id)) continue;
    bool there = replica_.view.IsUp(id) && Contains(entry().learners, id) && !IsSilent(now, id);
    if (!there) alter_->command = Withdrawal(replica_, led_.epoch);
  }
  // A command is pending only while no cluster map has shown its outcome (P3.6).
  TROUPE_INVARIANT(alter_->command.isr_version >= entry().isr_version, alter_->command.isr_version,
                   entry().isr_version);
  alter_->sent = now;
  out.propose.push_back(alter_->command);
}

absl::Time InSyncReplicas::NextDeadline() const {
  return alter_.has_value() ? alter_->sent + replica_.options.retry_after : absl::InfiniteFuture();
}

// Another replica should become primary for one of four reasons: there have been too few in-sync
// replicas for a while (P3.10), the disk of this replica cannot write while another disk might
// (P3.19), this node is slow (P3.25), or this replica is unchecked and the other one has newer
// batches (P3.27). In the first case, this replica stays the primary if a learner may soon be in
// sync.
std::optional<ReplicaId> InSyncReplicas::Successor(absl::Time now) const {
  if (const ReplicaId ahead = Ahead(); replica_.view.IsAlive(ahead) && !alter_.has_value())
    return ahead;
  if (!alter_.has_value() && IsSlowItself()) return 0;
  // Decide whether this primary should step down because of its disk. If the disk is full: yes,
  // once that has lasted for a moment and enough other replicas have free space. If it is not
  // full: yes, if a write has been pending for too long.
  const bool unwritten =
      replica_.no_room
          ? replica_.RunTime(now) - replica_.no_room_since > replica_.options.times.answer &&
                (EnoughHaveRoom() || EnoughWouldHaveRoom())
          : replica_.DiskIsBusy() && replica_.DiskOwes(now) > replica_.DiskLimit(replica_.self);
  if ((!below_since_.has_value() && !unwritten) || alter_.has_value()) return std::nullopt;
  if (!unwritten) {
    if (replica_.RunTime(now) - *below_since_ < replica_.options.times.resign) return std::nullopt;
    for (ReplicaId id : LacksWitness() ? ReplicaSet() : entry().learners) {
      if (id != replica_.self && replica_.view.IsUp(id) && !IsSilent(now, id)) return std::nullopt;
    }
  }
  bool other = false;
  // The next primary, or 0 if the coordinator should choose one. If the disk of this replica is
  // full, the next primary must have room on its disk.
  ReplicaId to = 0;
  // A replica whose process is paused must not become the primary, because it would keep the shard,
  // and no other replica could catch up from it.
  const auto stands_still = [health = replica_.options.health](ReplicaId id) {
    return health != nullptr && health->StandsStill(id);
  };
  const ReplicaSet others = OthersElectable();
  for (ReplicaId id : others) {
    if (!replica_.view.IsUp(id) || stands_still(id)) continue;
    other = true;
    if (!replica_.no_room && std::ranges::any_of(others, stands_still)) to = id;
    if (replica_.no_room && HasRoom(id)) to = id;
  }
  if (!other || (replica_.no_room && unwritten && to == 0)) return std::nullopt;
  return to;
}

}  // namespace troupe
