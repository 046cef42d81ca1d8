#include "troupe/actors/replication/read_confirmations.h"

#include <algorithm>
#include <utility>

namespace troupe {

namespace {
// If this primary is the only in-sync copy, it asks the voters at this interval whether it is still
// the primary. After each confirmation, it may answer calls for 2 s (P3.13).
constexpr absl::Duration kSoleConfirmEvery = absl::Milliseconds(500);
// A read needs proof that this copy is still the primary. The primary waits this long for read
// leases from the other copies, and then also asks the voters, which decide on the cluster map.
// Within one site, a healthy copy answers much sooner.
constexpr absl::Duration kCopiesFirst = absl::Milliseconds(10);
}  // namespace

bool ReadConfirmations::AskCopiesFirst(absl::Time now) {
  if (now >= std::exchange(copies_first_until_, absl::InfinitePast())) return false;
  ask_voters_at_ = std::min(ask_voters_at_, now + kCopiesFirst);
  return true;
}

uint64_t ReadConfirmations::ForNewRead(absl::Time now, ReplicaEffects& out) {
  const bool copies_first = ask_voters_at_ != absl::InfiniteFuture();
  awaited_ = copies_first ? copy_.last_confirmation + 1 : AskVoters(now, out);
  return awaited_;
}

void ReadConfirmations::OnLeased() {
  confirmed_ = ++copy_.last_confirmation;
  again_ = false;
  ask_voters_at_ = absl::InfiniteFuture();
}

// Asks the voters to confirm that this copy is still the primary. If such a request is already in
// flight, schedules another one. Returns the number of the request that a new read must wait for.
uint64_t ReadConfirmations::AskVoters(absl::Time now, ReplicaEffects& out) {
  ask_voters_at_ = absl::InfiniteFuture();
  voters_asked_ = now;
  if (confirming_ != 0) {
    // The confirmation under way may have begun before this read arrived. So the read needs the
    // next confirmation.
    if (copy_.mutations.confirmation_shared) return confirming_;
    again_ = true;
    return copy_.last_confirmation + 1;
  }
  Begin(now, out);
  return confirming_;
}

void ReadConfirmations::Begin(absl::Time now, ReplicaEffects& out) {
  confirming_ = ++copy_.last_confirmation;
  confirming_since_ = now;
  again_ = false;
  out.confirm_read = confirming_;
}

bool ReadConfirmations::OnConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out) {
  if (id > copy_.last_confirmation) return false;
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
  if (confirming_ != 0 && now >= confirming_since_ + copy_.options.confirm_limit) Begin(now, out);
}

absl::Time ReadConfirmations::NextDeadline() const {
  if (ask_voters_at_ != absl::InfiniteFuture()) return ask_voters_at_;
  if (confirming_ != 0) return confirming_since_ + copy_.options.confirm_limit;
  return IsSole() ? confirming_since_ + kSoleConfirmEvery : absl::InfiniteFuture();
}

bool ReadConfirmations::MayAnswer(absl::Time now) const {
  return !IsSole() || now < confirmed_from_ + copy_.options.sole_copy_limit;
}

}  // namespace troupe
