// InSyncReplicas: decides which replicas of a shard should be in sync (the ISR), and proposes
// changes of this set to the coordinator (docs/protocol.md P3.5 to P3.10). Part of Primary.
//
// Does no I/O and reads no clock. Replicas that are silent or slow, or whose disks do not write,
// are removed. Learners that have caught up are added.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/replication/led_epoch.h"
#include "troupe/actors/replication/peer.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

class InSyncReplicas {
 public:
  using Peers = std::map<ReplicaId, Peer>;

  InSyncReplicas(const ReplicaState& replica, const LedEpoch& led, const Peers& peers)
      : replica_(replica), led_(led), peers_(peers) {}

  // Called when replica.view has changed to a newer map.
  void OnMap(absl::Time now);
  // If the set of in-sync replicas must change now, returns the command for this change. The caller
  // proposes the command, and Retry() retries it. Returns nullopt while an earlier change is
  // pending.
  std::optional<AlterIsr> Plan(absl::Time now);
  // Retries the pending command if it is time to do so.
  void Retry(absl::Time now, ReplicaEffects& out);
  absl::Time NextDeadline() const;  // When to call Retry() again.

  // Returns true if the outcome of an AlterIsr command is not known yet.
  bool pending() const { return alter_.has_value(); }
  // Returns the in-sync replicas that the pending command proposes. Must only be called while
  // pending() is true.
  const ReplicaSet& proposed() const { return alter_->members; }

  // Returns the other replicas that must have a batch before the batch counts as complete.
  absl::InlinedVector<ReplicaId, 8> Needed() const;
  // Returns the last batch that may count as complete now. Answers are slowed down for a learner
  // that could otherwise never catch up (P3.8).
  uint64_t PaceOfLearner() const;
  bool Enough() const { return entry().isr.size() >= replica_.view.min_isr; }
  // Returns true if there are enough in-sync replicas with room on their disks. The shard can then
  // continue without the replicas whose disks are full.
  bool EnoughHaveRoom() const;
  // Returns true if `id` is slow, and the shard can do without it (P3.25).
  bool DoesWithout(ReplicaId id) const {
    return replica_.IsSlow(id) && CountPrompt(id) >= replica_.view.min_isr;
  }
  // Returns true if Plan() or Successor() would take work away from a slow node.
  bool HasSlowOne() const;
  // Returns the replica that should become primary in place of this one, or 0 if the coordinator
  // should choose that replica. Returns nullopt if this replica should stay the primary.
  std::optional<ReplicaId> Successor(absl::Time now) const;

  // ---- Disks that were set back (P3.27)
  // Returns true if this replica is unchecked, and other replicas could be elected, but none of
  // them has said which batches it has.
  bool LacksWitness() const;
  // Returns true if the positions of the other replicas allow this primary to bring all in-sync
  // replicas to its own state.
  bool PositionsAllowFirstBatch() const;

 private:
  // A proposed AlterIsr command, which changes the set of in-sync replicas. The command is pending
  // until a cluster map shows a newer isr_version (P3.6).
  struct PendingAlter {
    AlterIsr command;
    ReplicaSet members;  // These count as in-sync replicas while the command is pending.
    absl::Time sent;
  };
  // The learner for which answers wait, so that it can close the gap and join the in-sync set.
  struct Admission {
    ReplicaId id = 0;
    uint64_t acked = 0;         // The last batch that it had acknowledged at `since`.
    absl::Time since;           // When it last made progress, or had nothing to catch up on.
    uint64_t half_batches = 0;  // The lead that answers may have over it, in halves of batches.
  };

  const ShardEntry& entry() const { return replica_.view.entry; }
  ReplicaSet OthersElectable() const {
    return Without(Union(entry().isr, entry().elr), replica_.self);
  }
  ReplicaId Ahead() const;
  bool HasRoom(ReplicaId id) const;
  bool EnoughWouldHaveRoom() const;
  size_t CountPrompt(ReplicaId but) const;
  bool IsSlowItself() const;
  bool IsSilent(absl::Time now, ReplicaId id) const;
  ReplicaSet Silent(absl::Time now) const;
  bool Follows(ReplicaId id) const;
  bool MayGrow(absl::Time now) const;
  bool HasAllThatCounts(const Peer& peer) const;
  ReplicaSet ReadyToJoin(absl::Time now) const;
  void PlanAdmission(absl::Time now);

  const ReplicaState& replica_;
  const LedEpoch& led_;
  const Peers& peers_;
  std::optional<PendingAlter> alter_;
  std::optional<Admission> admission_;
  absl::Time next_admission_ = absl::InfinitePast();
  // The time at which the number of in-sync replicas fell below min_isr, by the clock
  // ReplicaState::RunTime(). nullopt if there are enough.
  std::optional<absl::Duration> below_since_;
};

}  // namespace troupe
