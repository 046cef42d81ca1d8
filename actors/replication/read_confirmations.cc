#include "troupe/actors/replication/read_confirmations.h"

#include <algorithm>
#include <utility>

#include "troupe/runtime/invariant.h"

namespace troupe {

namespace {
// If this primary is the only in-sync replica, it asks the voters at this interval whether it is
// still the primary. After each confirmation, it may answer calls for 2 s (P3.13).
constexpr absl::Duration kSoleConfirmEvery = absl::Milliseconds(500);
// A read needs proof that this replica is still the primary. The primary waits this long for read
// leases from the other replicas, and then also asks the voters, which decide on the cluster map.
// Within one site, a healthy replica answers much sooner.
constexpr absl::Duration kReplicasFirst = absl::Milliseconds(10);
}  // namespace

bool ReadConfirmations::AskReplicasFirst(absl::Time now) {
  if (now >= std::exchange(replicas_first_until_, absl::InfinitePast())) return false;
  ask_voters_at_ = std::min(ask_voters_at_, now + kReplicasFirst);
  return true;
}

uint64_t ReadConfirmations::ForNewRead(absl::Time now, ReplicaEffects& out) {
  const bool replicas_first = ask_voters_at_ != absl::InfiniteFuture();
  awaited_ = replicas_first ? replica_.last_confirmation + 1 : AskVoters(now, out);
  // A confirmation from before the read has arrived says nothing about that read (P4.2).
  TROUPE_INVARIANT(awaited_ > confirmed_, awaited_, confirmed_);
  return awaited_;
}

void ReadConfirmations::OnLeased() {
  confirmed_ = ++replica_.last_confirmation;
  again_ = false;
  ask_voters_at_ = absl::InfiniteFuture();
}

// Asks the voters to confirm that this replica is still the primary. If such a request is already
// in flight, schedules another one. Returns the number of the request that a new read must wait
// for.
uint64_t ReadConfirmations::AskVoters(absl::Time now, ReplicaEffects& out) {
  ask_voters_at_ = absl::InfiniteFuture();
  voters_asked_ = now;
  if (confirming_ != 0) {
    // The confirmation under way may have begun before this read arrived. So the read needs the
    // next confirmation.
    again_ = true;
    return replica_.last_confirmation + 1;
  }
  Begin(now, out);
  return confirming_;
}

void ReadConfirmations::Begin(absl::Time now, ReplicaEffects& out) {
  confirming_ = ++replica_.last_confirmation;
  confirming_since_ = now;
  again_ = false;
  out.confirm_read = confirming_;
}

bool ReadConfirmations::OnConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out) {
  if (id > replica_.last_confirmation) return false;
  confirmed_ = std::max(confirmed_, id);
  if (id == confirming_) {
    confirmed_from_ = confirming_since_;
    confirming_ = 0;
    if (again_) Begin(now, out);
  }
  return true;
}

void ReadConfirmations::Tick(absl::Time now, ReplicaEffects& out) {
  if (now >= ask_voters_at_) AskVoters(now, out);
  if (IsSole() && confirming_ == 0 && now >= confirming_since_ + kSoleConfirmEvery) Begin(now, out);
  if (confirming_ != 0 && now >= confirming_since_ + replica_.options.confirm_limit)
    Begin(now, out);
}

absl::Time ReadConfirmations::NextDeadline() const {
  if (ask_voters_at_ != absl::InfiniteFuture()) return ask_voters_at_;
  if (confirming_ != 0) return confirming_since_ + replica_.options.confirm_limit;
  return IsSole() ? confirming_since_ + kSoleConfirmEvery : absl::InfiniteFuture();
}

bool ReadConfirmations::MayAnswer(absl::Time now) const {
  return !IsSole() || now < confirmed_from_ + replica_.options.sole_replica_limit;
}

}  // namespace troupe
