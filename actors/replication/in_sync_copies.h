// InSyncCopies: decides which copies of a shard should be in sync (the ISR), and proposes changes
// of this set to the coordinator (docs/protocol.md P3.5 to P3.10). Part of Primary.
//
// Does no I/O and reads no clock. Copies that are silent or slow, or whose disks do not write, are
// removed. Learners that have caught up are added.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/replication/copy_state.h"
#include "troupe/actors/replication/led_epoch.h"
#include "troupe/actors/replication/peer.h"

namespace troupe {

class InSyncCopies {
 public:
  using Peers = std::map<CopyId, Peer>;

  InSyncCopies(const CopyState& copy, const LedEpoch& led, const Peers& peers)
      : copy_(copy), led_(led), peers_(peers) {}

  // Called when copy.view has changed to a newer map.
  void OnMap(absl::Time now);
  // If the set of in-sync copies must change now, returns the command for this change. The caller
  // proposes the command, and Repeat() repeats it. Returns nullopt while an earlier change is
  // pending.
  std::optional<AlterIsr> Plan(absl::Time now);
  // Repeats the pending command if it is time to do so.
  void Repeat(absl::Time now, ReplicaEffects& out);
  absl::Time NextDeadline() const;  // When to call Repeat() again.

  // Returns true if the outcome of an AlterIsr command is not known yet.
  bool pending() const { return alter_.has_value(); }
  // Returns the in-sync copies that the pending command proposes. Must only be called while
  // pending() is true.
  const CopySet& proposed() const { return alter_->members; }

  // Returns the other copies that must have a batch before the batch counts as complete.
  absl::InlinedVector<CopyId, 8> Needed() const;
  // Returns the last batch that may count as complete without leaving a learner behind for good.
  uint64_t PaceOfLearner() const;
  bool Enough() const { return entry().isr.size() >= copy_.view.min_isr; }
  // Returns true if there are enough in-sync copies with room on their disks. The shard can then
  // continue without the copies whose disks are full.
  bool EnoughHaveRoom() const;
  // Returns true if `copy` is slow, and the shard can do without it (P3.25).
  bool DoesWithout(CopyId copy) const {
    return copy_.IsSlow(copy) && CountPrompt(copy) >= copy_.view.min_isr;
  }
  // Returns true if Plan() or Successor() would take work away from a slow node.
  bool HasSlowOne() const;
  // Returns the copy that should become primary in place of this one, or 0 if the coordinator
  // should choose that copy. Returns nullopt if this copy should stay the primary.
  std::optional<CopyId> Successor(absl::Time now) const;

  // ---- Disks that were set back (P3.27)
  // Returns true if this copy is unchecked, and other copies could be elected, but none of them has
  // said which batches it has.
  bool LacksWitness() const;
  // Returns true if the positions of the other copies allow this primary to bring all in-sync
  // copies to its own state.
  bool PositionsAllowFirstBatch() const;

 private:
  // A proposed AlterIsr command, which changes the set of in-sync copies. The command is pending
  // until a cluster map shows a newer isr_version (P3.6).
  struct PendingAlter {
    AlterIsr command;
    CopySet members;  // These count as in-sync copies while the command is pending.
    absl::Time sent;
    absl::Time since;
  };
  // The learner for which answers wait, so that it can close the gap and join the in-sync set.
  struct Admission {
    CopyId copy = 0;
    uint64_t acked = 0;         // The last batch that it had acknowledged at `since`.
    absl::Time since;           // When it last came closer, or had nothing to catch up on.
    uint64_t half_batches = 0;  // By how much answers may be ahead of it.
  };

  const ShardEntry& entry() const { return copy_.view.entry; }
  CopySet OthersElectable() const { return Without(Union(entry().isr, entry().elr), copy_.self); }
  CopyId Ahead() const;
  bool HasRoom(CopyId copy) const;
  bool EnoughWouldHaveRoom() const;
  size_t CountPrompt(CopyId but) const;
  bool IsSlowItself() const;
  bool IsSilent(absl::Time now, CopyId copy) const;
  CopySet Silent(absl::Time now) const;
  bool Follows(CopyId copy) const;
  bool MayGrow(absl::Time now) const;
  bool HasAllThatCounts(const Peer& peer) const;
  CopySet ReadyToJoin(absl::Time now) const;
  void PlanAdmission(absl::Time now);

  const CopyState& copy_;
  const LedEpoch& led_;
  const Peers& peers_;
  std::optional<PendingAlter> alter_;
  std::optional<Admission> admission_;
  absl::Time next_admission_ = absl::InfinitePast();
  // The time at which the number of in-sync copies fell below min_isr, by the clock
  // CopyState::RunTime(). nullopt if there are enough.
  std::optional<absl::Duration> below_since_;
};

}  // namespace troupe
