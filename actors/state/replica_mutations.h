// The switches that skip single guards of replication, leases and calls.
//
// Each comment says what goes wrong while the switch is on. Only tests can turn one on
// (tests/mutations/README.md).
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// ---- Replication and leases

// A replica accepts messages that were meant for an earlier process of its node.
inline constexpr Mutation kAnyTarget{"any_target", "P3.2"};
// The primary checks min_isr only when a call arrives, and not before it answers.
inline constexpr Mutation kMinIsrAtAdmission{"min_isr_at_admission", "P3.5"};
// Answers do not wait for replicas that are being added to the in-sync set.
inline constexpr Mutation kNoUnion{"no_union", "P3.6"};
// A learner joins the in-sync set before it has all data.
inline constexpr Mutation kGrowBeforeTail{"grow_before_tail", "P3.8"};
// A learner keeps actor states that are newer than those of the primary.
inline constexpr Mutation kNoRestamp{"no_restamp", "P3.8"};
// A replica with another history is overwritten like any learner.
inline constexpr Mutation kForkOverwritten{"fork_overwritten", "P3.34"};
// A new primary adds replicas to the in-sync set before the leases of earlier primaries have ended.
inline constexpr Mutation kGrowInLeaseWait{"grow_in_lease_wait", "P3.9"};
// A primary that is elected again does not compare its data with the other replicas.
inline constexpr Mutation kSameEpochGoesOn{"same_epoch_goes_on", "P3.9"};
// A follower treats one chunk of a batch as the whole batch.
inline constexpr Mutation kPartOfBatch{"part_of_batch", "P3.9"};
// A durable replica acknowledges a batch before the batch is on its disk.
inline constexpr Mutation kAcknowledgedUnwritten{"acknowledged_unwritten", "P3.19"};
// A worker does not tell idle primaries that another node is silent or has a full disk.
inline constexpr Mutation kRestUndisturbed{"rest_undisturbed", "P3.24"};
// A new primary does not read from its disk the actors that the followers have reported.
inline constexpr Mutation kColdTakenForAbsent{"cold_taken_for_absent", "P3.29"};
// The answer to a frame also acknowledges the batches that it lists as exceptions.
inline constexpr Mutation kExceptionLost{"exception_lost", "P3.33"};
// The answer to a frame counts for a replica that has begun to catch up again since that frame.
inline constexpr Mutation kCountsAfterReset{"counts_after_reset", "P3.33"};
// An acknowledgement of durable batches leaves after the next flush, even if that lacks them.
inline constexpr Mutation kAnsweredBeforeFlush{"answered_before_flush", "P3.33"};
// The primary counts a lease although the replica that grants it has a newer cluster map.
inline constexpr Mutation kLeaseOnOldMap{"lease_on_old_map", "P4.1"};
// The primary answers reads without a lease from replicas that are being added to the in-sync set.
inline constexpr Mutation kPendingNotElectable{"pending_not_electable", "P4.2"};
// The primary answers reads without a lease, and without asking the voters.
inline constexpr Mutation kReadsWithoutLease{"reads_without_lease", "P4.2"};
// A replica accepts data although its cluster map does not show its own process yet.
inline constexpr Mutation kEarlyForOwnMap{"early_for_own_map", "P4.4"};
// A restarted replica becomes primary before the leases that it had granted have ended.
inline constexpr Mutation kLeadsAtOnce{"leads_at_once", "P4.4"};
// The primary counts a lease although the replica's Ack says `no_lease`.
inline constexpr Mutation kUngrantedLeaseCounts{"ungranted_lease_counts", "P4.6"};
// A read that waits for leases is answered as soon as any replica answers.
inline constexpr Mutation kFirstAnswerConfirms{"first_answer_confirms", "P4.6"};
// The primary relies on a short lease for as long as on a long one.
inline constexpr Mutation kShortLeaseCountsLong{"short_lease_counts_long", "P4.7"};
// A replica takes the number of any earlier batch for one that it has applied itself.
inline constexpr Mutation kBatchOnlyCompared{"batch_only_compared", "A3"};
// The notes of a replica go on through a snapshot, although they lack what it has missed.
inline constexpr Mutation kNotesSurviveSnapshot{"notes_survive_snapshot", "A1"};

// ---- Calls and turns

// After a call was sent back, later calls of the same caller run before its retry.
inline constexpr Mutation kOvertaking{"overtaking", "P6.9"};
// The retry of a refused call runs although later calls of the same client have already run.
inline constexpr Mutation kOvertakenRuns{"overtaken_runs", "P6.9"};
// One-way calls that can still be undone are sent before their transaction commits.
inline constexpr Mutation kToldBeforeCommit{"told_before_commit", "P6.15"};
// The followers do not learn which turn an actor is running.
inline constexpr Mutation kBegunOutsideBatch{"begun_outside_batch", "P6.21"};
// A shard that has made its cut for a backup goes on at once.
inline constexpr Mutation kCutNotHeld{"cut_not_held", "P6.23"};
// Answers and calls leave a shard although they depend on unacknowledged changes of other actors.
inline constexpr Mutation kExposedNotAwaited{"exposed_not_awaited", "P6.24"};
// A learner applies each chunk of a snapshot at once, also the changes that are not acknowledged.
inline constexpr Mutation kSnapshotInParts{"snapshot_in_parts", "P6.24"};
// A shard takes a letter again whose number it has forgotten.
inline constexpr Mutation kForgottenLetterTaken{"forgotten_letter_taken", "C6"};
// The retry of a client's call runs again, although the shard has stored its answer.
inline constexpr Mutation kRetryRunsAgain{"retry_runs_again", "C7"};
// A shard takes a client's sending after a later one.
inline constexpr Mutation kLateSendingTaken{"late_sending_taken", "C7"};
// An effect that its callee refuses fails instead of waiting.
inline constexpr Mutation kRefusalReachesMethod{"refusal_reaches_method", "R1"};
// Each effect of a run inherits the deadline, and not only the first.
inline constexpr Mutation kDeadlineAfterEffect{"deadline_after_effect", "R2"};
// The limit for waiting runs also refuses a run that has had an effect.
inline constexpr Mutation kLoadRefusesEffects{"load_refuses_effects", "R3"};
// A temporary error after an effect is not final.
inline constexpr Mutation kRetriedAfterEffect{"retried_after_effect", "R4"};
// A replay reads the clock again.
inline constexpr Mutation kClockNotRecorded{"clock_not_recorded", "R5"};
// The journal does not record when a sleep has ended, so a replay hears that in another order.
inline constexpr Mutation kWaitForgotten{"wait_forgotten", "R5"};
// A replay that differs from the journal goes on.
inline constexpr Mutation kDivergenceIgnored{"divergence_ignored", "R6"};
// A one-way call that throws is dropped, and leaves no dead letter.
inline constexpr Mutation kDeadLetterDropped{"dead_letter_dropped", "R7"};

}  // namespace troupe
