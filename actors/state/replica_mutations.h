// ReplicaMutations: switches that turn off single rules of the replication protocol.
//
// For tests only. With any of these switches on, the tests must find a lost or doubled call, or a
// stale read. If they find nothing, they do not cover that rule. P3.2 and the like are rules in
// docs/protocol.md.
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

struct ReplicaMutations {
  // ---- Rules of replicas and leases (P3, P4)

  // If true, a replica accepts messages from the primary of an older epoch. This breaks rule P3.2.
  Mutation accept_old_epochs = false;
  // If true, the primary counts a lease from the arrival of the answer that grants the lease, not
  // from the moment when it asked for the lease. This breaks rule P4.1.
  Mutation lease_from_receipt = false;
  // If true, a learner joins the in-sync set before it has all data. This breaks rule P3.8.
  Mutation grow_before_tail = false;
  // If true, a new primary adds replicas to the in-sync set before the leases of earlier primaries
  // have ended. This breaks rule P3.9.
  Mutation grow_in_lease_wait = false;
  // If true, the replicas get the states of actors, but no books and no log of letters. This breaks
  // rule C1.
  Mutation record_outside_batch = false;
  // If true, answers do not wait for replicas that are being added to the in-sync set. This breaks
  // rule P3.5.
  Mutation no_union = false;
  // If true, answers no longer wait for a replica as soon as its removal from the in-sync set is
  // proposed. This breaks rule P3.5.
  Mutation released_by_shrink = false;
  // If true, the primary checks only when a call arrives, not before it answers, that at least
  // min_isr replicas are in sync. This breaks rule P3.5.
  Mutation min_isr_at_admission = false;
  // If true, a new primary sends answers before all in-sync replicas have the same data as the
  // primary. This breaks rule P3.9.
  Mutation answer_before_reconciled = false;
  // If true, a new primary does not wait until the leases of earlier primaries have ended. This
  // breaks rule P4.3.
  Mutation no_lease_wait = false;
  // If true, a primary still serves calls after it has proposed to move the shard to another
  // primary. This breaks rule P3.14.
  Mutation move_while_serving = false;
  // If true, the primary answers reads although it has no lease from replicas that are being added
  // to the in-sync set. This breaks rule P4.2.
  Mutation pending_not_electable = false;
  // If true, the primary tells the replicas too early that all in-sync replicas have a batch. This
  // breaks rule P3.4.
  Mutation mark_ahead = false;
  // If true, a learner keeps actor states that are newer than those of the primary. This breaks
  // rule P3.8.
  Mutation no_restamp = false;
  // If true, a replica applies a batch although it lacks an earlier one. This breaks rule P3.3.
  Mutation gap_accepted = false;
  // If true, a replica applies a delta to any version of an actor, not only to the version from
  // which the delta was made. This breaks rule P3.3.
  Mutation no_base_check = false;
  // If true, a primary continues to serve after a replica has rejected its epoch as too old. This
  // breaks rule P3.2.
  Mutation rejected_goes_on = false;
  // If true, a replica accepts messages that were meant for an earlier process of its node. This
  // breaks rule P3.2.
  Mutation any_target = false;
  // If true, the primary answers calls before the in-sync replicas have the changes. This breaks
  // rule P3.5.
  Mutation answer_early = false;
  // If true, a primary that has proposed a change of the in-sync set forgets this change if it gets
  // no answer for a while. This breaks rule P3.6.
  Mutation pending_times_out = false;
  // If true, a primary that is elected again, for a new epoch, does not compare its data with the
  // other replicas. This breaks rule P3.9.
  Mutation same_epoch_goes_on = false;
  // If true, a new primary does not ask the other replicas which data they have. This breaks rule
  // P3.9.
  Mutation no_collection = false;
  // If true, a replica treats one chunk of a batch as the whole batch. This breaks rule P3.9.
  Mutation part_of_batch = false;
  // If true, the primary counts a lease even if the replica that grants it has a newer cluster map.
  // This breaks rule P4.1.
  Mutation lease_on_old_map = false;
  // If true, the primary counts a lease for ten times its length. This breaks rule P4.1.
  Mutation lease_forever = false;
  // If true, the primary answers reads with a lease from one replica, not from every replica that
  // could be elected. This breaks rule P4.2.
  Mutation leased_by_one = false;
  // If true, the primary answers reads without a lease, and without asking the voters whether it is
  // still the primary. This breaks rule P4.2.
  Mutation reads_without_lease = false;
  // If true, the primary assumes a read lease even if the replica's Ack says `no_lease`. This
  // breaks rule P4.6.
  Mutation ungranted_lease_counts = false;
  // If true, the primary relies on a short lease for as long as on a long one. This breaks rule
  // P4.7.
  Mutation short_lease_counts_long = false;
  // If true, a worker does not tell idle primaries, which send no heartbeats, that another node is
  // silent or has a full disk. This breaks rule P3.24.
  Mutation rest_undisturbed = false;
  // If true, a read that waits for leases is answered as soon as any replica answers. This breaks
  // rule P4.6.
  Mutation first_answer_confirms = false;
  // If true, the primary answers a read when the voters have confirmed that it is still the
  // primary, even if it had asked them before the read arrived. This breaks rule P4.2.
  Mutation confirmation_shared = false;
  // If true, when a process is proven dead, a replica forgets all leases that it has granted, not
  // only those of the dead process. This breaks rule P4.3.
  Mutation wait_voided_by_any = false;
  // If true, when a primary has handed over its shard or died, a replica forgets all leases that it
  // has granted to the primary's process, even those for later epochs. This breaks rule P4.3.
  Mutation later_grants_void = false;
  // If true, a new primary waits for the end of only one lease, not of all leases that it has
  // granted. This breaks rule P4.3.
  Mutation wait_for_last_only = false;
  // If true, a replica accepts data although its cluster map does not show its own process yet.
  // This breaks rule P4.4.
  Mutation early_for_own_map = false;
  // If true, a restarted replica becomes primary before the leases that it had granted have ended.
  // This breaks rule P4.4.
  Mutation leads_at_once = false;
  // If true, a durable replica acknowledges a batch before the batch is on its disk. This breaks
  // rule P3.19.
  Mutation acknowledged_unwritten = false;
  // If true, a durable replica says that it is in sync before its data is on its disk. This breaks
  // rule P3.19.
  Mutation synced_unwritten = false;

  // ---- Rules of calls (P6, and docs/channels.md)

  // If true, a client's call that arrives again runs again, or gets an answer that is not safe yet.
  // Each breaks rule C7.
  Mutation retry_runs_again = false;
  Mutation retry_answered_early = false;
  // If true, the replicas do not get the answers for clients and their keys. This breaks rule C7.
  Mutation answer_outside_batch = false;
  // If true, a shard takes a sending after a later one, or drops answers that their client lacks.
  // Each breaks rule C7.
  Mutation late_sending_taken = false;
  Mutation released_early = false;
  Mutation refusal_reaches_method = false;  // R1: a refused effect fails instead of waiting.
  Mutation deadline_after_effect = false;   // R2: each effect inherits the deadline.
  Mutation load_refuses_effects = false;    // R3: the share of waiting runs refuses any effect.
  Mutation retried_after_effect = false;    // R4: a temporary error after an effect is not final.
  Mutation clock_not_recorded = false;      // R5: a replay reads the clock again.
  Mutation divergence_ignored = false;      // R6: a replay that differs goes on.
  Mutation dead_letter_dropped = false;     // R7: a one-way call that throws is dropped.
  // If true, the replicas do not get the journals. This breaks rule C9.
  Mutation journal_outside_batch = false;
  // If true, a method that runs again hears its answers in another order. This breaks rule C10.
  Mutation replay_unordered = false;
  // If true, a direct call is not in the journal of its caller. This breaks rule C12.
  Mutation direct_step_forgotten = false;
  // If true, a method that runs again reads again. This breaks rule R5.
  Mutation query_forgotten = false;
  // If true, a method that runs again hears the ends of its sleeps as they come. This breaks rule
  // R5.
  Mutation wait_forgotten = false;
  // If true, a method that runs again does not recognize its steps. This breaks rule C11.
  Mutation ordinal_forgotten = false;
  // If true, an actor's call is sent before all in-sync replicas have the changes of the actor's
  // earlier turns. This breaks rule P6.6.
  Mutation outgoing_early = false;
  // If true, the replicas do not learn which turn an actor is running. This breaks rule P6.21.
  Mutation begun_outside_batch = false;
  // If true, a letter leaves before all in-sync replicas have it. This breaks rule C2.
  Mutation told_early = false;
  // If true, the replicas do not get the letters for other shards, those that wait for their
  // actors, or the numbers that the shard has taken. Each breaks rule C1.
  Mutation told_outside_batch = false;
  Mutation mailbox_outside_batch = false;
  Mutation taken_outside_batch = false;
  // If true, a shard takes letters although it lacks an earlier one. This breaks rule C3.
  Mutation gap_ignored = false;
  // If true, a shard confirms letters before all in-sync replicas have them. This breaks rule C4.
  Mutation confirmed_early = false;
  // If true, a floor covers letters that their sender still holds, or a shard takes a letter again
  // whose number it has forgotten. Each breaks rule C6.
  Mutation floor_too_high = false;
  Mutation forgotten_letter_taken = false;
  // If true, a turn is undone when the deadline of its call passes. This breaks rule P6.7.
  Mutation cancel_ends_turn = false;
  // If true, the changes of a failed turn are kept. This breaks rule P6.7.
  Mutation failure_keeps_state = false;
  // If true, the replicas get the state of an actor in the middle of a turn. This breaks rule P6.8.
  Mutation open_turn_saved = false;
  // If true, after a call was refused, the actor runs later calls of the same caller before this
  // call is retried. This breaks rule P6.9.
  Mutation overtaking = false;
  // If true, a call that was refused and is then retried may run, although later calls of the same
  // client have already run. This breaks rule P6.9.
  Mutation overtaken_runs = false;
  // If true, $readOnly methods run while a turn is running that may change the actor. This breaks
  // rule P6.9.
  Mutation reads_inside_turns = false;
  // If true, an actor's object is destroyed before all in-sync replicas have its changes. This
  // breaks rule P6.10.
  Mutation passivated_early = false;
  // If true, the changed rows of an actor go to the replicas one batch later than the other
  // changes of their turn. This breaks rule P6.26.
  Mutation rows_outside_batch = false;
  // If true, a reminder gets its next due time before the turn that runs OnReminder() has ended.
  // This breaks rule P6.13.
  Mutation reminder_outside_batch = false;
  // If true, a watch is removed before the turn that handles its notice has ended. This breaks rule
  // P6.16.
  Mutation notice_outside_batch = false;
  // If true, a notice that belongs to an earlier watch ends the present watch of the same actor.
  // This breaks rule P6.16.
  Mutation any_watch_ends = false;
  // If true, the replicas do not get the savepoint of an actor. This breaks rule P6.15.
  Mutation savepoint_outside_batch = false;
  // If true, an actor does not notice that the lock on which a transaction's call relies has ended.
  // This breaks rule P6.15.
  Mutation grant_not_compared = false;
  // If true, Tell() calls that are part of a transaction are sent before the transaction commits.
  // This breaks rule P6.15.
  Mutation told_before_commit = false;
  // If true, an actor says that a transaction is over which it may yet commit. This breaks rule
  // P6.15.
  Mutation over_too_soon = false;
  // If true, every participant of a transaction undoes its own changes at the time limit, without
  // asking for the outcome. This breaks rule P6.15.
  Mutation lock_ends_by_itself = false;
  // If true, an actor that is asked for an outcome waits for its own first participant, or a commit
  // may name participants that no node hosts. Each breaks rule P6.15.
  Mutation ring_undecided = false;
  Mutation participants_believed = false;
  // If true, an actor sends answers and calls out of its shard although they depend on changes of
  // other actors that are not acknowledged yet. This breaks rule P6.24.
  Mutation exposed_not_awaited = false;
  // If true, a change that another actor of the shard has seen may go into a later batch than the
  // changes of that other actor. This breaks rule P6.24.
  Mutation exposed_left_behind = false;
  // If true, a learner applies each chunk of a snapshot at once, also the changes that are not
  // acknowledged yet. This breaks rule P6.24.
  Mutation snapshot_in_parts = false;
  // If true, a Tell() call runs although the Tell() call before it has failed and will be retried.
  // This breaks rule C5.
  Mutation retry_overtaken = false;
  // If true, a shard that has made its cut for a backup goes on at once. This breaks rule P6.23.
  Mutation cut_not_held = false;
  // If true, a new primary does not read the reported actors from its disk. This breaks rule P3.29.
  Mutation cold_taken_for_absent = false;
};

inline constexpr ReplicaMutations kNoMutations;

}  // namespace troupe
