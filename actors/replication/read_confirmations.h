// ReadConfirmations: finds out for reads without leases whether this replica is still the primary
// of its shard, and decides whether the primary asks for leases. Part of Primary.
//
// Does no I/O and reads no clock. A read that is not covered by leases waits for a confirmation
// that began after the read arrived (docs/protocol.md P4.2). A majority of the voters gives this
// confirmation. Leases that arrive later count as a confirmation, too (P4.6). A primary that is the
// only in-sync replica needs a recent confirmation by the voters for every answer (P3.13).
#pragma once

#include <cstdint>

#include "absl/time/time.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

class ReadConfirmations {
 public:
  explicit ReadConfirmations(ReplicaState& replica) : replica_(replica) {
    if (replica.options.leases_after_read == absl::InfiniteDuration())
      leases_until_ = absl::InfiniteFuture();
  }

  // Called at the start of each read.
  void NoteRead(absl::Time now) {
    if (!WantsLeases(now)) replicas_first_until_ = now + replica_.options.lease;
    leases_until_ = now + replica_.options.leases_after_read;
  }
  bool WantsLeases(absl::Time now) const { return now <= leases_until_; }
  // Returns true if a read has had to wait for the voters within the last second.
  bool AskedVotersLately(absl::Time now) const { return now < voters_asked_ + absl::Seconds(1); }
  // Called for a read that lacks read leases. Returns true if they are missing only because the
  // primary has not asked the other replicas for them. The primary must then ask the replicas at
  // once. The voters are asked to confirm the read only if the leases do not arrive soon.
  bool AskReplicasFirst(absl::Time now);
  // Returns the number of the confirmation that a read must wait for if it arrives now.
  uint64_t ForNewRead(absl::Time now, ReplicaEffects& out);
  // Returns true if some read is still waiting for the confirmation that this replica is the
  // primary.
  bool awaited() const { return awaited_ > confirmed_; }
  // Called when the primary has read leases from all replicas that could replace it. That proves
  // that it is still the primary, so all waiting reads count as confirmed.
  void OnLeased();
  // Called when a majority of the voters has confirmed the request with the number `id`. Returns
  // false if this replica has never made this request.
  bool OnConfirmed(absl::Time now, uint64_t id, ReplicaEffects& out);
  void Tick(absl::Time now, ReplicaEffects& out);
  absl::Time NextDeadline() const;

  // Returns the number of the newest request that was confirmed, or 0.
  uint64_t confirmed() const { return confirmed_; }
  // Returns true if this primary may send answers. If it is the only in-sync replica and cannot
  // reach the other nodes, an operator may have declared the shard lost. So such a primary sends
  // answers only for a short time after the voters have confirmed that it is still the primary
  // (P3.13).
  bool MayAnswer(absl::Time now) const;
  // Returns true if this primary is the only in-sync replica, in a cluster of several nodes.
  bool IsSole() const { return replica_.view.entry.isr.size() == 1 && replica_.view.nodes > 1; }

 private:
  uint64_t AskVoters(absl::Time now, ReplicaEffects& out);
  void Begin(absl::Time now, ReplicaEffects& out);

  ReplicaState& replica_;
  uint64_t confirming_ = 0;  // Number of the unanswered request to the voters, or 0.
  bool again_ = false;       // Send another request when request confirming_ is answered.
  absl::Time confirming_since_ = absl::InfinitePast();
  uint64_t confirmed_ = 0;
  // When the newest of the confirmed requests was sent.
  absl::Time confirmed_from_ = absl::InfinitePast();
  uint64_t awaited_ = 0;  // The highest number that ForNewRead() has returned.
  absl::Time voters_asked_ = absl::InfinitePast();  // When a read last needed the voters.
  absl::Time leases_until_ = absl::InfinitePast();  // Until when the primary asks for leases.
  // An idle primary holds no read leases, so the first read after a pause finds none. If a read
  // finds no leases before this time, that is expected and does not suggest that a replica has
  // failed.
  absl::Time replicas_first_until_ = absl::InfinitePast();
  // When the primary stops waiting for leases alone, and asks the voters to confirm that it is
  // still the primary. Infinite if no read waits for leases.
  absl::Time ask_voters_at_ = absl::InfiniteFuture();
};

}  // namespace troupe
