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
#define COPY_RULE(name, rule, ...)                                                        \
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
               "Register.IsRefusedWhenItReplacesAnotherBootThanTheCurrent"),
      MAP_RULE(undialed_registers, "P1.10", FoundBy::kModel,
               "MembershipSim.WhoCannotBeDialedIsNoMemberAndSaysWhy"),
      MAP_RULE(entry_by_node, "P1.3"),
      MAP_RULE(exclude_removes_last, "P1.3"),
      MAP_RULE(exclude_any_generation, "P1.4", FoundBy::kModel,
               "Exclude.* in cluster_state_test (without this rule only availability suffers)"),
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
               "ClusterWalk.FindsCopiesThatAreRenamedAgainstTheRules"),
      MAP_RULE(rename_any_storage, "P3.18", FoundBy::kModel,
               "ClusterWalk.FindsCopiesThatAreRenamedAgainstTheRules"),
      MAP_RULE(rename_in_epoch, "P3.18", FoundBy::kModel,
               "ClusterWalk.FindsCopiesThatAreRenamedAgainstTheRules"),
      COPY_RULE(accept_old_epochs, "P3.2", FoundBy::kTrial, "", "sleeping-primary"),
      COPY_RULE(rejected_goes_on, "P3.2", FoundBy::kMargin,
                "copies that have promised a higher epoch acknowledge nothing from this primary"),
      COPY_RULE(any_target, "P3.2", FoundBy::kMargin, "each link leads to exactly one process"),
      COPY_RULE(gap_accepted, "P3.3", FoundBy::kMargin,
                "a link loses no message in the middle, and it repeats everything after the last "
                "acknowledged batch"),
      COPY_RULE(no_base_check, "P3.3", FoundBy::kMargin,
                "if no batch is missing, the base version is always there"),
      COPY_RULE(mark_ahead, "P3.4"),
      COPY_RULE(answer_early, "P3.5"),
      COPY_RULE(released_by_shrink, "P3.5"),
      COPY_RULE(min_isr_at_admission, "P3.5"),
      COPY_RULE(no_union, "P3.6"),
      COPY_RULE(pending_times_out, "P3.6", FoundBy::kModel,
                "ShardReplica.NeedsAProposedCopyHoweverLongTheVotersAreSilent"),
      COPY_RULE(grow_before_tail, "P3.8"),
      COPY_RULE(no_restamp, "P3.8"),
      COPY_RULE(answer_before_reconciled, "P3.9"),
      COPY_RULE(grow_in_lease_wait, "P3.9", FoundBy::kTrial, "", "isolate-twice"),
      COPY_RULE(same_epoch_goes_on, "P3.9", FoundBy::kMargin,
                "the copies have already promised the higher epoch"),
      COPY_RULE(no_collection, "P3.9"),
      COPY_RULE(part_of_batch, "P3.9", FoundBy::kModel, "ShardReplica.AppliesNoPartOfABatch"),
      COPY_RULE(move_while_serving, "P3.14", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/move_while_serving"),
      COPY_RULE(lease_from_receipt, "P4.1"),
      COPY_RULE(lease_on_old_map, "P4.1", FoundBy::kModel,
                "ShardReplica.CountsNoLeaseOfACopyWithANewerMap"),
      COPY_RULE(lease_forever, "P4.1"),
      COPY_RULE(pending_not_electable, "P4.2", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/pending_not_electable"),
      COPY_RULE(leased_by_one, "P4.2"),
      COPY_RULE(reads_without_lease, "P4.2"),
      COPY_RULE(confirmation_shared, "P4.2", FoundBy::kModel,
                "ShardReplica.AConfirmationServesNoReadThatCameAfterItsRequest"),
      COPY_RULE(ungranted_lease_counts, "P4.6"),
      COPY_RULE(first_answer_confirms, "P4.6", FoundBy::kModel,
                "ShardReplica.AnswersAFirstReadWhenAllCopiesHaveGranted"),
      COPY_RULE(short_lease_counts_long, "P4.7", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/short_lease_counts_long"),
      COPY_RULE(rest_undisturbed, "P3.24", FoundBy::kModel,
                "IdleTest.OnlyTheWorkersHeartbeatsFindASilentCopyOfAnIdleShard"),
      COPY_RULE(no_lease_wait, "P4.3"),
      COPY_RULE(wait_voided_by_any, "P4.3", FoundBy::kTrial, "", "isolate-twice"),
      COPY_RULE(later_grants_void, "P4.3", FoundBy::kModel, "GrantsGiven.ToWhomLedAgainSinceCount"),
      COPY_RULE(wait_for_last_only, "P4.3", FoundBy::kModel,
                "GrantsGiven.ToSeveralPrimariesAreAllWaitedFor"),
      COPY_RULE(early_for_own_map, "P4.4", FoundBy::kModel,
                "ShardReplica.AnswersNoPrimaryBeforeItsMapListsItsProcess"),
      COPY_RULE(leads_at_once, "P4.4", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/leads_at_once"),
      COPY_RULE(acknowledged_unwritten, "P3.19", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/acknowledged_unwritten"),
      COPY_RULE(synced_unwritten, "P3.19", FoundBy::kModel,
                "ShardModelWithout.IsFoundOut/synced_unwritten"),
      COPY_RULE(record_outside_batch, "C1"),
      COPY_RULE(answer_outside_batch, "C7"),
      COPY_RULE(repeat_runs_again, "C7"),
      COPY_RULE(repeat_answered_early, "C7"),
      COPY_RULE(released_early, "C7"),
      COPY_RULE(late_sending_taken, "C7", FoundBy::kModel,
                "ClientCallsTest.ALateSendingOfAnAnsweredCallDoesNotRun"),
      COPY_RULE(journal_outside_batch, "C9"),
      COPY_RULE(direct_step_forgotten, "C12", FoundBy::kModel, "JournalTest.ADirectCallIsAStep"),
      COPY_RULE(query_forgotten, "R5", FoundBy::kModel,
                "JournalTest.ARepeatedMethodReadsWhatItReadBefore"),
      COPY_RULE(wait_forgotten, "R5", FoundBy::kModel, "ReplayTest.ASleepWinsItsRaceAgain"),
      COPY_RULE(replay_unordered, "C10", FoundBy::kModel,
                "JournalTest.ARepeatedMethodHearsItsAnswersInTheSameOrder"),
      COPY_RULE(ordinal_forgotten, "C11"),
      COPY_RULE(refusal_reaches_method, "R1"),
      COPY_RULE(deadline_after_effect, "R2"),
      COPY_RULE(load_refuses_effects, "R3", FoundBy::kModel,
                "OneRunTest.TooManyWaitingRunsRefuseNewOnesButNoneThatHasAnEffect"),
      COPY_RULE(retried_after_effect, "R4"),
      COPY_RULE(clock_not_recorded, "R5"),
      COPY_RULE(divergence_ignored, "R6"),
      COPY_RULE(dead_letter_dropped, "R7"),
      COPY_RULE(outgoing_early, "P6.6"),
      COPY_RULE(told_early, "C2", FoundBy::kTrial, "TellTest.ThatLeavesBeforeItIsSafeIsFoundOut"),
      COPY_RULE(told_outside_batch, "C1", FoundBy::kTrial,
                "TellTest.ThatIsNotPartOfTheBatchIsFoundOut"),
      COPY_RULE(taken_outside_batch, "C1", FoundBy::kTrial,
                "TellTest.WhoseNumberIsForgottenIsFoundOut"),
      COPY_RULE(mailbox_outside_batch, "C1", FoundBy::kModel,
                "ChannelTest.LettersThatWaitForTheirActorSurviveItsNode"),
      COPY_RULE(gap_ignored, "C3", FoundBy::kModel, "ChannelTest.NoLetterPassesALostOne"),
      COPY_RULE(confirmed_early, "C4", FoundBy::kModel,
                "ChannelTest.ASenderKeepsALetterUntilTheCopiesOfItsReceiverHaveIt"),
      COPY_RULE(floor_too_high, "C6", FoundBy::kModel,
                "ChannelTest.LettersWaitWhileTheDisksOfTheirReceiverAreFull"),
      COPY_RULE(forgotten_letter_taken, "C6", FoundBy::kModel,
                "ChannelTest.ALateLetterDoesNotRunAgainWhenItsNumberIsForgotten"),
      COPY_RULE(begun_outside_batch, "P6.21", FoundBy::kModel,
                "LeagueTest.ATurnOfWhichTheCopiesDoNotKnowIsFoundOut"),
      COPY_RULE(cancel_ends_turn, "P6.7", FoundBy::kTrial, "", "isolate"),
      COPY_RULE(failure_keeps_state, "P6.7"),
      COPY_RULE(open_turn_saved, "P6.8"),
      COPY_RULE(overtaking, "P6.9", FoundBy::kMargin,
                "a client's call is refused once a later call of this client has begun"),
      COPY_RULE(overtaken_runs, "P6.9", FoundBy::kModel,
                "OrderTest.WhatIsRunBehindWhatWasSentBehindItIsFoundOut"),
      COPY_RULE(reads_inside_turns, "P6.9"),
      COPY_RULE(passivated_early, "P6.10", FoundBy::kTrial,
                "LifeTest.AnObjectThatGoesBeforeItsChangesAreSafeIsFoundOut"),
      COPY_RULE(rows_outside_batch, "P6.26", FoundBy::kModel,
                "StateMapWithoutTest.PagesInALaterBatchAreFoundOut"),
      COPY_RULE(reminder_outside_batch, "P6.13", FoundBy::kTrial,
                "TimeTest.AReminderThatGoesOnOutsideTheBatchOfItsTurnIsFoundOut"),
      COPY_RULE(notice_outside_batch, "P6.16", FoundBy::kTrial,
                "WatchTest.ThatGoesBeforeItsNoticeHasRunIsFoundOut"),
      COPY_RULE(any_watch_ends, "P6.16", FoundBy::kModel,
                "WatchTest.ThatIsEndedByTheNoticeOfAnEarlierOneIsFoundOut"),
      COPY_RULE(savepoint_outside_batch, "P6.15", FoundBy::kTrial,
                "TransactionWithoutTest.ALockOutsideOfTheBatchIsFoundOut"),
      COPY_RULE(grant_not_compared, "P6.15", FoundBy::kModel,
                "TransactionWithoutTest.AGrantThatIsNotComparedIsFoundOut"),
      COPY_RULE(told_before_commit, "P6.15", FoundBy::kTrial,
                "TransactionWithoutTest.ATellThatLeavesBeforeTheCommitIsFoundOut"),
      COPY_RULE(over_too_soon, "P6.15", FoundBy::kTrial,
                "TransactionWithoutTest.AnAnswerBeforeTheDecisionIsFoundOut"),
      COPY_RULE(lock_ends_by_itself, "P6.15", FoundBy::kTrial,
                "TransactionWithoutTest.ALockThatEndsByItselfIsFoundOut"),
      COPY_RULE(ring_undecided, "P6.15", FoundBy::kModel, "HostileWithoutTest.ARingIsFoundOut"),
      COPY_RULE(participants_believed, "P6.15", FoundBy::kModel,
                "HostileWithoutTest.AnUnhostedParticipantIsFoundOut"),
      COPY_RULE(exposed_not_awaited, "P6.24", FoundBy::kTrial,
                "LocalCallTest.AnAnswerThatLeavesBeforeItIsFinalIsFoundOut"),
      COPY_RULE(exposed_left_behind, "P6.24", FoundBy::kTrial),
      COPY_RULE(snapshot_in_parts, "P6.24", FoundBy::kModel,
                "ExposedChanges.ThatReachALearnerOneByOneAreFoundOut"),
      COPY_RULE(repeat_overtaken, "C5", FoundBy::kModel,
                "LocalCallTest.AToldCallThatOvertakesARepeatIsFoundOut"),
      COPY_RULE(cut_not_held, "P6.23", FoundBy::kModel, "BackupTest.WhoseCutIsNotHeldIsFoundOut"),
      {"cold_taken_for_absent", "P3.29",
       [](RunOptions& options) {
         options.replica.cold_taken_for_absent = true;
         options.state = StateChoice::kOnDisk;
       },
       FoundBy::kTrial, "ColdTest.WhomANewPrimaryDoesNotReadIsFoundOut"},
  };
#undef MAP_RULE
#undef COPY_RULE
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
