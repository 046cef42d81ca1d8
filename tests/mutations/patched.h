// The switches of the mutations whose wrong code is in the patches of this folder (README.md).
//
// Each comment says what goes wrong while the switch is on.
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// ---- The register

// A proposer uses one ballot for several values.
inline constexpr Mutation kBallotReused{"ballot_reused", "P2.1"};
// A proposer skips the prepare step although a voter has rejected its last ballot.
inline constexpr Mutation kKeptAfterRejection{"kept_after_rejection", "P2.1"};
// A voter promises the same ballot twice.
inline constexpr Mutation kEqualBallotPromised{"equal_ballot_promised", "P2.1"};
// A node that is no longer a voter forgets what it has promised and accepted.
inline constexpr Mutation kRemovedVoterForgets{"removed_voter_forgets", "P2.3"};
// A proposer derives its new value from a value that may not be chosen yet.
inline constexpr Mutation kBuildOnUnchosen{"build_on_unchosen", "P2.4"};
// A value counts as chosen as soon as one voter has accepted it.
inline constexpr Mutation kAnswerBeforeQuorum{"answer_before_quorum", "P2.5"};
// A proposer that prepares takes each value for chosen that a single voter has accepted.
inline constexpr Mutation kLearnAccepted{"learn_accepted", "P2.5"};
// The coordinator answers reads from its own memory, without asking a quorum.
inline constexpr Mutation kReadWithoutQuorum{"read_without_quorum", "P2.5"};
// A majority of the nodes in the first cluster map can create the cluster.
inline constexpr Mutation kFoundingWithoutAll{"founding_without_all", "P2.11"};
// Nodes with --expect create a cluster without regard to the nodes in their --join list.
inline constexpr Mutation kFoundingWithoutSeeds{"founding_without_seeds", "P2.11"};

// ---- The commands that change the cluster map

// A node's new process counts as having all replicas of the old process, also those in memory.
inline constexpr Mutation kEntryByNode{"entry_by_node", "P1.3"};
// When a node is marked down, even the last in-sync replica of a shard is removed.
inline constexpr Mutation kMarkDownRemovesLast{"mark_down_removes_last", "P1.3"};
// A process becomes a member although no other node can connect to it.
inline constexpr Mutation kUndialedJoins{"undialed_joins", "P1.10"};
// The election of a primary does not raise the epoch of the shard.
inline constexpr Mutation kEpochStays{"epoch_stays", "P3.2"};
// When a node is marked down, min_isr falls to 1.
inline constexpr Mutation kMinIsrFalls{"min_isr_falls", "P3.12"};
// The command MovePrimary checks neither the epoch nor isr_version.
inline constexpr Mutation kMoveWithoutCompare{"move_without_compare", "P3.15"};
// isr_version rises only when the in-sync set grows, and not with every change.
inline constexpr Mutation kIsrVersionStays{"isr_version_stays", "P3.15"};
// A node's new process takes over the replicas of the old process, but no new epoch begins.
inline constexpr Mutation kRenameInEpoch{"rename_in_epoch", "P3.18"};

// ---- Replication and leases

// A follower accepts messages from the primary of an older epoch.
inline constexpr Mutation kAcceptOldEpochs{"accept_old_epochs", "P3.2"};
// A primary goes on serving after a replica has rejected its epoch as too old.
inline constexpr Mutation kRejectedGoesOn{"rejected_goes_on", "P3.2"};
// A follower applies a batch although it lacks an earlier one.
inline constexpr Mutation kGapAccepted{"gap_accepted", "P3.3"};
// A follower applies a delta to any version of an actor, and not only to its base.
inline constexpr Mutation kNoBaseCheck{"no_base_check", "P3.3"};
// The primary tells the followers too early that all in-sync replicas have a batch.
inline constexpr Mutation kMarkAhead{"mark_ahead", "P3.4"};
// The primary answers calls before the in-sync replicas have the changes.
inline constexpr Mutation kAnswerEarly{"answer_early", "P3.5"};
// Answers no longer wait for a replica as soon as its removal from the in-sync set is proposed.
inline constexpr Mutation kReleasedByShrink{"released_by_shrink", "P3.5"};
// A primary forgets its proposed change of the in-sync set if it gets no answer for a while.
inline constexpr Mutation kPendingTimesOut{"pending_times_out", "P3.6"};
// A new primary sends answers before all in-sync replicas have the same data.
inline constexpr Mutation kAnswerBeforeReconciled{"answer_before_reconciled", "P3.9"};
// A new primary ignores which data the other replicas report.
inline constexpr Mutation kNoCollection{"no_collection", "P3.9"};
// A primary still serves calls after it has proposed to move the shard.
inline constexpr Mutation kMoveWhileServing{"move_while_serving", "P3.14"};
// A durable replica says that it is in sync before its data is on its disk.
inline constexpr Mutation kSyncedUnwritten{"synced_unwritten", "P3.19"};
// The answer to a frame of an earlier link counts for a frame of the present link.
inline constexpr Mutation kEarlierLinkCounts{"earlier_link_counts", "P3.33"};
// The primary counts a lease from the arrival of the answer, and not from its own request.
inline constexpr Mutation kLeaseFromReceipt{"lease_from_receipt", "P4.1"};
// The primary counts a lease for ten times its length.
inline constexpr Mutation kLeaseForever{"lease_forever", "P4.1"};
// The primary answers reads with a lease from one replica, and not from all electable ones.
inline constexpr Mutation kLeasedByOne{"leased_by_one", "P4.2"};
// A read relies on a confirmation by the voters that was requested before the read arrived.
inline constexpr Mutation kConfirmationShared{"confirmation_shared", "P4.2"};
// A new primary does not wait until the leases of earlier primaries have ended.
inline constexpr Mutation kNoLeaseWait{"no_lease_wait", "P4.3"};
// A new primary waits for the end of only one lease, and not of all that it has granted.
inline constexpr Mutation kWaitForLastOnly{"wait_for_last_only", "P4.3"};
// When one process is proven dead, a replica forgets the leases that it has granted to all.
inline constexpr Mutation kWaitVoidedByAny{"wait_voided_by_any", "P4.3"};
// When a primary has gone, a replica also forgets the leases of that process for later epochs.
inline constexpr Mutation kLaterGrantsVoid{"later_grants_void", "P4.3"};

// ---- Calls and turns

// An actor's call is sent before the in-sync replicas have the changes of its earlier turns.
inline constexpr Mutation kOutgoingEarly{"outgoing_early", "P6.6"};
// A turn is undone when the deadline of its call passes.
inline constexpr Mutation kCancelEndsTurn{"cancel_ends_turn", "P6.7"};
// The changes of a failed turn are kept.
inline constexpr Mutation kFailureKeepsState{"failure_keeps_state", "P6.7"};
// The followers get the state of an actor in the middle of a turn.
inline constexpr Mutation kOpenTurnSaved{"open_turn_saved", "P6.8"};
// $readOnly methods run while a turn is running that may change the actor.
inline constexpr Mutation kReadsInsideTurns{"reads_inside_turns", "P6.9"};
// An actor's object is destroyed before the in-sync replicas have its changes.
inline constexpr Mutation kPassivatedEarly{"passivated_early", "P6.10"};
// The followers do not get the savepoint of an actor.
inline constexpr Mutation kSavepointOutsideBatch{"savepoint_outside_batch", "P6.15"};
// A change that another actor of the shard has seen goes into a later batch than its effects.
inline constexpr Mutation kExposedLeftBehind{"exposed_left_behind", "P6.24"};
// The changed rows of an actor go into a later batch than the other changes of their turn.
inline constexpr Mutation kRowsOutsideBatch{"rows_outside_batch", "P6.26"};
// The followers get the states of actors, but no books and no log of letters.
inline constexpr Mutation kRecordOutsideBatch{"record_outside_batch", "C1"};
// The followers do not get the letters for other shards.
inline constexpr Mutation kToldOutsideBatch{"told_outside_batch", "C1"};
// The followers do not get the letters that wait for the actors of their own shard.
inline constexpr Mutation kMailboxOutsideBatch{"mailbox_outside_batch", "C1"};
// The followers do not get the numbers of the letters that the shard has taken.
inline constexpr Mutation kTakenOutsideBatch{"taken_outside_batch", "C1"};
// A one-way call leaves before the in-sync replicas have it.
inline constexpr Mutation kToldEarly{"told_early", "C2"};
// A shard takes letters although it lacks an earlier one.
inline constexpr Mutation kGapIgnored{"gap_ignored", "C3"};
// A shard confirms letters before the in-sync replicas have them.
inline constexpr Mutation kConfirmedEarly{"confirmed_early", "C4"};
// A one-way call runs although the one before it has failed and will be retried.
inline constexpr Mutation kRetryOvertaken{"retry_overtaken", "C5"};
// A call goes by an extra link although earlier calls of its lane are in flight on another link.
inline constexpr Mutation kLaneChangesLink{"lane_changes_link", "C8"};
// A change is sent while an earlier read of its caller is open, so the read's retry can see it.
inline constexpr Mutation kChangePassesRead{"change_passes_read", "C8"};
// A floor covers letters that their sender still holds.
inline constexpr Mutation kFloorTooHigh{"floor_too_high", "C6"};
// The followers do not get the answers for clients, nor their idempotency keys.
inline constexpr Mutation kAnswerOutsideBatch{"answer_outside_batch", "C7"};
// The retry of a client's call gets an answer that the in-sync replicas may not have yet.
inline constexpr Mutation kRetryAnsweredEarly{"retry_answered_early", "C7"};
// A shard drops answers that their client still lacks.
inline constexpr Mutation kReleasedEarly{"released_early", "C7"};
// The followers do not get the journals.
inline constexpr Mutation kJournalOutsideBatch{"journal_outside_batch", "C9"};
// A replay hears its answers in another order.
inline constexpr Mutation kReplayUnordered{"replay_unordered", "C10"};
// A replay does not recognize its steps, because their ids depend on the epoch.
inline constexpr Mutation kOrdinalForgotten{"ordinal_forgotten", "C11"};
// A direct call is not in the journal of its caller.
inline constexpr Mutation kDirectStepForgotten{"direct_step_forgotten", "C12"};
// A replay reads again, because reads are not in the journal.
inline constexpr Mutation kQueryForgotten{"query_forgotten", "R5"};

// ---- Modules

// A reminder gets its next due time before the turn that runs OnReminder() has ended.
inline constexpr Mutation kReminderOutsideBatch{"reminder_outside_batch", "P6.13"};
// An actor does not notice that the lock on which a transaction's call relies has ended.
inline constexpr Mutation kGrantNotCompared{"grant_not_compared", "P6.15"};
// An actor that is asked for an outcome waits for its own first participant.
inline constexpr Mutation kRingUndecided{"ring_undecided", "P6.15"};
// A watch is removed before the turn that handles its notice has ended.
inline constexpr Mutation kNoticeOutsideBatch{"notice_outside_batch", "P6.16"};
// A notice that belongs to an earlier watch ends the present watch of the same actor.
inline constexpr Mutation kAnyWatchEnds{"any_watch_ends", "P6.16"};
// A run that a client has started takes its id from the call.
inline constexpr Mutation kRunIdFromCall{"run_id_from_call", "C26"};
// A shard does not store the place in its lane of a call that has an idempotency key.
inline constexpr Mutation kKeyWithoutPlace{"key_without_place", "C8"};
// A shard runs its restored actors although the cluster is held.
inline constexpr Mutation kHoldIgnored{"hold_ignored", "P6.33"};

}  // namespace troupe
