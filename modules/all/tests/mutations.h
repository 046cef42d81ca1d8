// Mutations: all variants of the protocol in which one rule is switched off. Each mutation has a
// name, and the number of the rule in docs/protocol.md.
//
// Only tests can switch a rule off, in the options of a simulator run. Programs cannot.
#pragma once

#include <cstdlib>
#include <string_view>
#include <vector>

#include "troupe/storm/run.h"

namespace troupe::sim {

// Says which tests find the mutation. Trials try up to 2,000 seeds.
enum class FoundBy {
  kTrial,   // Found by trials, which are random tests of whole clusters.
  kModel,   // Found only by unit tests or by random walks over a model.
  kMargin,  // Found by no test, because another rule prevents all harm.
};

struct BrokenRule {
  std::string_view name;
  std::string_view rule;  // The number of the rule in docs/protocol.md.
  void (*set)(RunOptions& options);
  FoundBy found_by = FoundBy::kTrial;
  // If trials do not find the mutation: which tests find it, or why it does no harm.
  std::string_view second = "";
  // If few trials find the mutation: the prefix with which all of them begin
  // (tests/storm/prefixes.h).
  std::string_view prefix = "";
};

inline std::vector<BrokenRule> AllMutations() {
#define MAP_RULE(name, rule, ...)                                                            \
  {                                                                                          \
#name, rule, [](RunOptions & options) { options.membership.name = true; }, ##__VA_ARGS__ \
  }
#define REPLICA_RULE(name, rule, ...)                                                     \
  {                                                                                       \
#name, rule, [](RunOptions & options) { options.replica.name = true; }, ##__VA_ARGS__ \
  }
  return {
      MAP_RULE(promise_forgotten, "P2.1"),
      MAP_RULE(ballot_reused, "P2.1"),
      MAP_RULE(kept_after_rejection, "P2.1", FoundBy::kMargin,
               "voters refuse such a ballot, because they have promised a higher one"),
      MAP_RULE(equal_ballot_promised, "P2.1", FoundBy::kMargin,
               "each ballot contains a nonce and is used only once"),
      MAP_RULE(answer_before_durable, "P2.2"),
      MAP_RULE(removed_voter_forgets, "P2.3", FoundBy::kTrial,
               "RegisterSim.FindsAVoterThatForgets"),
      MAP_RULE(stale_proposer_served, "P2.3", FoundBy::kModel,
               "RegisterProposer.ThatIsBehindLearnsFromAVoterThatLeft"),
      MAP_RULE(build_on_unchosen, "P2.4", FoundBy::kModel,
               "RegisterSim.FindsAChangeBuiltOnWhatWasNeverChosen"),
      MAP_RULE(one_set_only, "P2.4", FoundBy::kTrial,
               "RegisterSim.FindsAJointChangeThatCountsOneSet"),
      MAP_RULE(
          two_voter_changes, "P2.4", FoundBy::kMargin,
          "such a value needs a majority of the voters before the change and of those after it"),
      MAP_RULE(answer_before_quorum, "P2.5"),
      MAP_RULE(learn_accepted, "P2.5"),
      MAP_RULE(read_without_quorum, "P2.5", FoundBy::kTrial, "", "isolate"),
      MAP_RULE(founding_without_all, "P2.11", FoundBy::kModel,
               "MembershipSim.NobodyServesBeforeAllFoundersHaveAccepted"),
      MAP_RULE(founding_without_seeds, "P2.11", FoundBy::kModel,
               "MembershipSim.NewNodesFoundNothingWhileASeedIsSilent"),
      MAP_RULE(replaces_any_boot, "P1.2", FoundBy::kModel,
               "Join.IsRefusedWhenItReplacesAnotherBootThanTheCurrent"),
      MAP_RULE(undialed_joins, "P1.10", FoundBy::kModel,
               "MembershipSim.WhoCannotBeDialedIsNoMemberAndSaysWhy"),
      MAP_RULE(entry_by_node, "P1.3"),
      MAP_RULE(mark_down_removes_last, "P1.3"),
      MAP_RULE(mark_down_ignores_readmissions, "P1.4", FoundBy::kModel,
               "MarkDown.* in cluster_state_test (without this rule only availability suffers)"),
      MAP_RULE(alter_without_compare, "P3.15"),
      MAP_RULE(move_without_compare, "P3.15", FoundBy::kModel,
               "MovePrimary.* in cluster_state_test"),
      MAP_RULE(elr_never_filled, "P3.7"),
      MAP_RULE(elr_never_emptied, "P3.7"),
      MAP_RULE(isr_takes_anyone, "P3.7", FoundBy::kModel,
               "AlterIsr.AddsOnlyLearnersOnUpNodesAndKeepsThePrimary"),
      MAP_RULE(isr_version_stays, "P3.15"),
      MAP_RULE(epoch_stays, "P3.2"),
      MAP_RULE(min_isr_falls, "P3.12"),
      MAP_RULE(no_wait_on_suspicion, "P4.3"),
      MAP_RULE(rename_without_lock, "P3.18", FoundBy::kModel,
               "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"),
      MAP_RULE(rename_any_storage, "P3.18", FoundBy::kModel,
               "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"),
      MAP_RULE(rename_in_epoch, "P3.18", FoundBy::kModel,
               "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"),
      REPLICA_RULE(accept_old_epochs, "P3.2", FoundBy::kTrial, "", "sleeping-primary"),
      REPLICA_RULE(
          rejected_goes_on, "P3.2", FoundBy::kMargin,
          "replicas that have promised a higher epoch acknowledge nothing from this primary"),
      REPLICA_RULE(any_target, "P3.2", FoundBy::kMargin, "each link leads to exactly one process"),
      REPLICA_RULE(
          gap_accepted, "P3.3", FoundBy::kMargin,
          "a link loses no message in the middle, and it retries everything after the last "
          "acknowledged batch"),
      REPLICA_RULE(no_base_check, "P3.3", FoundBy::kMargin,
                   "if no batch is missing, the base version is always there"),
      REPLICA_RULE(mark_ahead, "P3.4"),
      REPLICA_RULE(answer_early, "P3.5"),
      REPLICA_RULE(released_by_shrink, "P3.5"),
      REPLICA_RULE(min_isr_at_admission, "P3.5"),
      REPLICA_RULE(no_union, "P3.6"),
      REPLICA_RULE(pending_times_out, "P3.6", FoundBy::kModel,
                   "ShardReplica.NeedsAProposedReplicaHoweverLongTheVotersAreSilent"),
      REPLICA_RULE(grow_before_tail, "P3.8"),
      REPLICA_RULE(no_restamp, "P3.8"),
      REPLICA_RULE(answer_before_reconciled, "P3.9"),
      REPLICA_RULE(grow_in_lease_wait, "P3.9", FoundBy::kTrial, "", "isolate-twice"),
      REPLICA_RULE(same_epoch_goes_on, "P3.9", FoundBy::kMargin,
                   "the replicas have already promised the higher epoch"),
      REPLICA_RULE(no_collection, "P3.9"),
      REPLICA_RULE(part_of_batch, "P3.9", FoundBy::kModel, "ShardReplica.AppliesNoPartOfABatch"),
      REPLICA_RULE(move_while_serving, "P3.14", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/move_while_serving"),
      REPLICA_RULE(lease_from_receipt, "P4.1"),
      REPLICA_RULE(lease_on_old_map, "P4.1", FoundBy::kModel,
                   "ShardReplica.CountsNoLeaseOfAReplicaWithANewerMap"),
      REPLICA_RULE(lease_forever, "P4.1"),
      REPLICA_RULE(pending_not_electable, "P4.2", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/pending_not_electable"),
      REPLICA_RULE(leased_by_one, "P4.2"),
      REPLICA_RULE(reads_without_lease, "P4.2"),
      REPLICA_RULE(confirmation_shared, "P4.2", FoundBy::kModel,
                   "ShardReplica.AConfirmationServesNoReadThatCameAfterItsRequest"),
      REPLICA_RULE(ungranted_lease_counts, "P4.6"),
      REPLICA_RULE(first_answer_confirms, "P4.6", FoundBy::kModel,
                   "ShardReplica.AnswersAFirstReadWhenAllReplicasHaveGranted"),
      REPLICA_RULE(short_lease_counts_long, "P4.7", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/short_lease_counts_long"),
      REPLICA_RULE(rest_undisturbed, "P3.24", FoundBy::kModel,
                   "IdleTest.OnlyTheWorkersHeartbeatsFindASilentReplicaOfAnIdleShard"),
      REPLICA_RULE(no_lease_wait, "P4.3"),
      REPLICA_RULE(wait_voided_by_any, "P4.3", FoundBy::kTrial, "", "isolate-twice"),
      REPLICA_RULE(later_grants_void, "P4.3", FoundBy::kModel,
                   "GrantsGiven.ToWhomLedAgainSinceCount"),
      REPLICA_RULE(wait_for_last_only, "P4.3", FoundBy::kModel,
                   "GrantsGiven.ToSeveralPrimariesAreAllWaitedFor"),
      REPLICA_RULE(early_for_own_map, "P4.4", FoundBy::kModel,
                   "ShardReplica.AnswersNoPrimaryBeforeItsMapListsItsProcess"),
      REPLICA_RULE(leads_at_once, "P4.4", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/leads_at_once"),
      REPLICA_RULE(acknowledged_unwritten, "P3.19", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/acknowledged_unwritten"),
      REPLICA_RULE(synced_unwritten, "P3.19", FoundBy::kModel,
                   "ShardModelWithout.IsFoundOut/synced_unwritten"),
      REPLICA_RULE(record_outside_batch, "C1"),
      REPLICA_RULE(answer_outside_batch, "C7"),
      REPLICA_RULE(retry_runs_again, "C7"),
      REPLICA_RULE(retry_answered_early, "C7"),
      REPLICA_RULE(released_early, "C7"),
      REPLICA_RULE(late_sending_taken, "C7", FoundBy::kModel,
                   "ClientCallsTest.ALateSendingOfAnAnsweredCallDoesNotRun"),
      REPLICA_RULE(journal_outside_batch, "C9"),
      REPLICA_RULE(direct_step_forgotten, "C12", FoundBy::kModel, "JournalTest.ADirectCallIsAStep"),
      REPLICA_RULE(query_forgotten, "R5", FoundBy::kModel,
                   "JournalTest.AReplayedMethodReadsWhatItReadBefore"),
      REPLICA_RULE(wait_forgotten, "R5", FoundBy::kModel, "ReplayTest.ASleepWinsItsRaceAgain"),
      REPLICA_RULE(replay_unordered, "C10", FoundBy::kModel,
                   "JournalTest.AReplayedMethodHearsItsAnswersInTheSameOrder"),
      REPLICA_RULE(ordinal_forgotten, "C11"),
      REPLICA_RULE(refusal_reaches_method, "R1"),
      REPLICA_RULE(deadline_after_effect, "R2"),
      REPLICA_RULE(load_refuses_effects, "R3", FoundBy::kModel,
                   "OneRunTest.TooManyWaitingRunsRefuseNewOnesButNoneThatHasAnEffect"),
      REPLICA_RULE(retried_after_effect, "R4"),
      REPLICA_RULE(clock_not_recorded, "R5"),
      REPLICA_RULE(divergence_ignored, "R6"),
      REPLICA_RULE(dead_letter_dropped, "R7"),
      REPLICA_RULE(outgoing_early, "P6.6"),
      REPLICA_RULE(told_early, "C2", FoundBy::kTrial,
                   "TellTest.ThatLeavesBeforeItIsSafeIsFoundOut"),
      REPLICA_RULE(told_outside_batch, "C1", FoundBy::kTrial,
                   "TellTest.ThatIsNotPartOfTheBatchIsFoundOut"),
      REPLICA_RULE(taken_outside_batch, "C1", FoundBy::kTrial,
                   "TellTest.WhoseNumberIsForgottenIsFoundOut"),
      REPLICA_RULE(mailbox_outside_batch, "C1", FoundBy::kModel,
                   "ChannelTest.LettersThatWaitForTheirActorSurviveItsNode"),
      REPLICA_RULE(gap_ignored, "C3", FoundBy::kModel, "ChannelTest.NoLetterPassesALostOne"),
      REPLICA_RULE(confirmed_early, "C4", FoundBy::kModel,
                   "ChannelTest.ASenderKeepsALetterUntilTheReplicasOfItsReceiverHaveIt"),
      REPLICA_RULE(floor_too_high, "C6", FoundBy::kModel,
                   "ChannelTest.LettersWaitWhileTheDisksOfTheirReceiverAreFull"),
      REPLICA_RULE(forgotten_letter_taken, "C6", FoundBy::kModel,
                   "ChannelTest.ALateLetterDoesNotRunAgainWhenItsNumberIsForgotten"),
      REPLICA_RULE(begun_outside_batch, "P6.21", FoundBy::kModel,
                   "LeagueTest.ATurnOfWhichTheReplicasDoNotKnowIsFoundOut"),
      REPLICA_RULE(cancel_ends_turn, "P6.7", FoundBy::kTrial, "", "isolate"),
      REPLICA_RULE(failure_keeps_state, "P6.7"),
      REPLICA_RULE(open_turn_saved, "P6.8"),
      REPLICA_RULE(overtaking, "P6.9", FoundBy::kMargin,
                   "a client's call is refused once a later call of this client has begun"),
      REPLICA_RULE(overtaken_runs, "P6.9", FoundBy::kModel,
                   "OrderTest.WhatIsRunBehindWhatWasSentBehindItIsFoundOut"),
      REPLICA_RULE(reads_inside_turns, "P6.9"),
      REPLICA_RULE(passivated_early, "P6.10", FoundBy::kTrial,
                   "LifeTest.AnObjectThatGoesBeforeItsChangesAreSafeIsFoundOut"),
      REPLICA_RULE(rows_outside_batch, "P6.26", FoundBy::kModel,
                   "StateMapWithoutTest.PagesInALaterBatchAreFoundOut"),
      REPLICA_RULE(reminder_outside_batch, "P6.13", FoundBy::kTrial,
                   "TimeTest.AReminderThatGoesOnOutsideTheBatchOfItsTurnIsFoundOut"),
      REPLICA_RULE(notice_outside_batch, "P6.16", FoundBy::kTrial,
                   "WatchTest.ThatGoesBeforeItsNoticeHasRunIsFoundOut"),
      REPLICA_RULE(any_watch_ends, "P6.16", FoundBy::kModel,
                   "WatchTest.ThatIsEndedByTheNoticeOfAnEarlierOneIsFoundOut"),
      REPLICA_RULE(savepoint_outside_batch, "P6.15", FoundBy::kTrial,
                   "TransactionWithoutTest.ALockOutsideOfTheBatchIsFoundOut"),
      REPLICA_RULE(grant_not_compared, "P6.15", FoundBy::kModel,
                   "TransactionWithoutTest.AGrantThatIsNotComparedIsFoundOut"),
      REPLICA_RULE(told_before_commit, "P6.15", FoundBy::kTrial,
                   "TransactionWithoutTest.ATellThatLeavesBeforeTheCommitIsFoundOut"),
      REPLICA_RULE(over_too_soon, "P6.15", FoundBy::kTrial,
                   "TransactionWithoutTest.AnAnswerBeforeTheDecisionIsFoundOut"),
      REPLICA_RULE(lock_ends_by_itself, "P6.15", FoundBy::kTrial,
                   "TransactionWithoutTest.ALockThatEndsByItselfIsFoundOut"),
      REPLICA_RULE(ring_undecided, "P6.15", FoundBy::kModel, "HostileWithoutTest.ARingIsFoundOut"),
      REPLICA_RULE(participants_believed, "P6.15", FoundBy::kModel,
                   "HostileWithoutTest.AnUnhostedParticipantIsFoundOut"),
      REPLICA_RULE(exposed_not_awaited, "P6.24", FoundBy::kTrial,
                   "LocalCallTest.AnAnswerThatLeavesBeforeItIsFinalIsFoundOut"),
      REPLICA_RULE(exposed_left_behind, "P6.24", FoundBy::kTrial),
      REPLICA_RULE(snapshot_in_parts, "P6.24", FoundBy::kModel,
                   "ExposedChanges.ThatReachALearnerOneByOneAreFoundOut"),
      REPLICA_RULE(retry_overtaken, "C5", FoundBy::kModel,
                   "LocalCallTest.AOneWayCallThatOvertakesARetryIsFoundOut"),
      REPLICA_RULE(cut_not_held, "P6.23", FoundBy::kModel,
                   "BackupTest.WhoseCutIsNotHeldIsFoundOut"),
      {"cold_taken_for_absent", "P3.29",
       [](RunOptions& options) {
         options.replica.cold_taken_for_absent = true;
         options.state = StateChoice::kOnDisk;
       },
       FoundBy::kTrial, "ColdTest.WhomANewPrimaryDoesNotReadIsFoundOut"},
  };
#undef MAP_RULE
#undef REPLICA_RULE
}

// Runs the seeds 1 to `seeds_max`, as `./dev sim --seeds 1..N` does, until a seed finds a problem.
// Begins with the seed `first`, and runs the seeds below it last. Returns the seed that found the
// problem, or 0 if no seed did.
inline uint64_t SeedThatFinds(const BrokenRule& mutation, uint64_t seeds_max, RunResult& found,
                              uint64_t first = 1) {
  RunOptions options;
  // The search uses runs in which work takes no virtual time.
  options.work = WorkChoice::kTakesNoTime;
  mutation.set(options);
  if (!mutation.prefix.empty()) options.prefix = mutation.prefix;
  if (const char* prefix = std::getenv("TROUPE_PREFIX")) options.prefix = prefix;
  for (uint64_t i = 0; i < seeds_max; ++i) {
    options.seed = (first - 1 + i) % seeds_max + 1;
    found = RunSeed(options);
    if (!found.problems.empty()) return options.seed;
  }
  return 0;
}

}  // namespace troupe::sim
