// All mutations (tests/mutations/README.md), each with the tests that find it, or the reason why it
// does no harm.
#pragma once

#include <cstdlib>
#include <string_view>
#include <vector>

#include "mutating.h"
#include "troupe/ops/backup/feed_mutations.h"
#include "troupe/queries/index/index_mutations.h"
#include "troupe/storm/run.h"
#include "troupe/transactions/protocol/transaction_mutations.h"

namespace troupe::sim {

// Says which tests find the mutation. Trials try up to 2,000 seeds.
enum class FoundBy {
  kTrial,   // Found by trials, which are random tests of whole clusters.
  kModel,   // Found only by unit tests or by random walks over a model.
  kMargin,  // Found by no test, because another rule prevents all harm.
};

struct BrokenRule {
  const Mutation* mutation;
  FoundBy found_by = FoundBy::kTrial;
  // If trials do not find the mutation: which tests find it, or why it does no harm.
  std::string_view second = "";
  // If few trials find the mutation: the prefix with which all of them begin
  // (tests/storm/prefixes.h).
  std::string_view prefix = "";
  StateChoice state = StateChoice::kInMemory;
};

inline std::vector<BrokenRule> AllMutations() {
  return {
      {&kPromiseForgotten},
      {&kBallotReused},
      {&kKeptAfterRejection, FoundBy::kMargin,
       "voters refuse such a ballot, because they have promised a higher one"},
      {&kEqualBallotPromised, FoundBy::kMargin,
       "each ballot contains a nonce and is used only once"},
      {&kAnswerBeforeDurable},
      {&kRemovedVoterForgets, FoundBy::kTrial, "RegisterSim.FindsAVoterThatForgets"},
      {&kStaleProposerServed, FoundBy::kModel,
       "RegisterProposer.ThatIsBehindLearnsFromAVoterThatLeft"},
      {&kBuildOnUnchosen, FoundBy::kModel, "RegisterSim.FindsAChangeBuiltOnWhatWasNeverChosen"},
      {&kOneSetOnly, FoundBy::kTrial, "RegisterSim.FindsAJointChangeThatCountsOneSet"},
      {&kTwoVoterChanges, FoundBy::kMargin,
       "such a value needs a majority of the voters before the change and of those after it"},
      {&kAnswerBeforeQuorum},
      {&kLearnAccepted},
      {&kReadWithoutQuorum, FoundBy::kTrial, "", "isolate"},
      {&kFoundingWithoutAll, FoundBy::kModel,
       "MembershipSim.NobodyServesBeforeAllFoundersHaveAccepted"},
      {&kFoundingWithoutSeeds, FoundBy::kModel,
       "MembershipSim.NewNodesFoundNothingWhileASeedIsSilent"},
      {&kReplacesAnyBoot, FoundBy::kModel, "Join.IsRefusedWhenItReplacesAnotherBootThanTheCurrent"},
      {&kUndialedJoins, FoundBy::kModel, "MembershipSim.WhoCannotBeDialedIsNoMemberAndSaysWhy"},
      {&kEntryByNode},
      {&kMarkDownRemovesLast},
      {&kMarkDownIgnoresReadmissions, FoundBy::kModel,
       "MarkDown.* in cluster_state_test (without this rule only availability suffers)"},
      {&kAlterWithoutCompare},
      {&kMoveWithoutCompare, FoundBy::kModel, "MovePrimary.* in cluster_state_test"},
      {&kElrNeverFilled},
      {&kElrNeverEmptied},
      {&kIsrTakesAnyone, FoundBy::kModel, "AlterIsr.AddsOnlyLearnersOnUpNodesAndKeepsThePrimary"},
      {&kIsrVersionStays},
      {&kEpochStays},
      {&kMinIsrFalls},
      {&kNoWaitOnSuspicion},
      {&kRenameWithoutLock, FoundBy::kModel,
       "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"},
      {&kRenameAnyStorage, FoundBy::kModel,
       "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"},
      {&kRenameInEpoch, FoundBy::kModel, "ClusterWalk.FindsReplicasThatAreRenamedAgainstTheRules"},
      {&kAcceptOldEpochs, FoundBy::kTrial, "", "sleeping-primary"},
      {&kRejectedGoesOn, FoundBy::kMargin,
       "replicas that have promised a higher epoch acknowledge nothing from this primary"},
      {&kAnyTarget, FoundBy::kMargin, "each link leads to exactly one process"},
      {&kGapAccepted, FoundBy::kMargin,
       "a link loses no message in the middle, and it retries everything after the last "
       "acknowledged batch"},
      {&kNoBaseCheck, FoundBy::kMargin, "if no batch is missing, the base version is always there"},
      {&kMarkAhead},
      {&kAnswerEarly},
      {&kReleasedByShrink},
      {&kMinIsrAtAdmission},
      {&kNoUnion},
      {&kPendingTimesOut, FoundBy::kModel,
       "ShardReplica.NeedsAProposedReplicaHoweverLongTheVotersAreSilent"},
      {&kGrowBeforeTail},
      {&kNoRestamp},
      {&kForkOverwritten, FoundBy::kModel, "ForkTest.ThatIsOverwrittenIsFoundOut"},
      {&kAnswerBeforeReconciled},
      {&kGrowInLeaseWait, FoundBy::kTrial, "", "isolate-twice"},
      {&kSameEpochGoesOn, FoundBy::kMargin, "the replicas have already promised the higher epoch"},
      {&kNoCollection},
      {&kPartOfBatch, FoundBy::kModel, "ShardReplica.AppliesNoPartOfABatch"},
      {&kExceptionLost, FoundBy::kModel, "ShardModelWithout.IsFoundOut/exception_lost"},
      {&kEarlierLinkCounts, FoundBy::kModel, "ShardModelWithout.IsFoundOut/earlier_link_counts"},
      {&kCountsAfterReset, FoundBy::kModel,
       "ShardReplica.TheAnswerToAnEarlierFrameDoesNotBringALearnerIn"},
      {&kAnsweredBeforeFlush, FoundBy::kModel,
       "ShardModelWithout.IsFoundOut/answered_before_flush"},
      {&kMoveWhileServing, FoundBy::kModel, "ShardModelWithout.IsFoundOut/move_while_serving"},
      {&kLeaseFromReceipt},
      {&kLeaseOnOldMap, FoundBy::kModel, "ShardReplica.CountsNoLeaseOfAReplicaWithANewerMap"},
      {&kLeaseForever},
      {&kPendingNotElectable, FoundBy::kModel,
       "ShardModelWithout.IsFoundOut/pending_not_electable"},
      {&kLeasedByOne},
      {&kReadsWithoutLease},
      {&kConfirmationShared, FoundBy::kModel,
       "ShardReplica.AConfirmationServesNoReadThatCameAfterItsRequest"},
      {&kUngrantedLeaseCounts},
      {&kFirstAnswerConfirms, FoundBy::kModel,
       "ShardReplica.AnswersAFirstReadWhenAllReplicasHaveGranted"},
      {&kShortLeaseCountsLong, FoundBy::kModel,
       "ShardModelWithout.IsFoundOut/short_lease_counts_long"},
      {&kRestUndisturbed, FoundBy::kModel,
       "IdleTest.OnlyTheWorkersHeartbeatsFindASilentReplicaOfAnIdleShard"},
      {&kNoLeaseWait},
      {&kWaitVoidedByAny, FoundBy::kTrial, "", "isolate-twice"},
      {&kLaterGrantsVoid, FoundBy::kModel, "GrantsGiven.ToWhomLedAgainSinceCount"},
      {&kWaitForLastOnly, FoundBy::kModel, "GrantsGiven.ToSeveralPrimariesAreAllWaitedFor"},
      {&kEarlyForOwnMap, FoundBy::kModel,
       "ShardReplica.AnswersNoPrimaryBeforeItsMapListsItsProcess"},
      {&kLeadsAtOnce, FoundBy::kModel, "ShardModelWithout.IsFoundOut/leads_at_once"},
      {&kAcknowledgedUnwritten, FoundBy::kModel,
       "ShardModelWithout.IsFoundOut/acknowledged_unwritten"},
      {&kSyncedUnwritten, FoundBy::kModel, "ShardModelWithout.IsFoundOut/synced_unwritten"},
      {&kRecordOutsideBatch},
      {&kAnswerOutsideBatch},
      {&kRetryRunsAgain},
      {&kRetryAnsweredEarly},
      {&kReleasedEarly},
      {&kLateSendingTaken, FoundBy::kModel,
       "ClientCallsTest.ALateSendingOfAnAnsweredCallDoesNotRun"},
      {&kJournalOutsideBatch},
      {&kDirectStepForgotten, FoundBy::kModel, "JournalTest.ADirectCallIsAStep"},
      {&kQueryForgotten, FoundBy::kModel, "JournalTest.AReplayedMethodReadsWhatItReadBefore"},
      {&kWaitForgotten, FoundBy::kModel, "ReplayTest.ASleepWinsItsRaceAgain"},
      {&kReplayUnordered, FoundBy::kModel,
       "JournalTest.AReplayedMethodHearsItsAnswersInTheSameOrder"},
      {&kOrdinalForgotten},
      {&kRefusalReachesMethod},
      {&kDeadlineAfterEffect},
      {&kLoadRefusesEffects, FoundBy::kModel,
       "OneRunTest.TooManyWaitingRunsRefuseNewOnesButNoneThatHasAnEffect"},
      {&kRetriedAfterEffect},
      {&kClockNotRecorded},
      {&kDivergenceIgnored},
      {&kDeadLetterDropped},
      {&kOutgoingEarly},
      {&kToldEarly, FoundBy::kTrial, "TellTest.ThatLeavesBeforeItIsSafeIsFoundOut"},
      {&kToldOutsideBatch, FoundBy::kTrial, "TellTest.ThatIsNotPartOfTheBatchIsFoundOut"},
      {&kTakenOutsideBatch, FoundBy::kTrial, "TellTest.WhoseNumberIsForgottenIsFoundOut"},
      {&kMailboxOutsideBatch, FoundBy::kModel,
       "ChannelTest.LettersThatWaitForTheirActorSurviveItsNode"},
      {&kGapIgnored, FoundBy::kModel, "ChannelTest.NoLetterPassesALostOne"},
      {&kConfirmedEarly, FoundBy::kModel,
       "ChannelTest.ASenderKeepsALetterUntilTheReplicasOfItsReceiverHaveIt"},
      {&kFloorTooHigh, FoundBy::kModel,
       "ChannelTest.LettersWaitWhileTheDisksOfTheirReceiverAreFull"},
      {&kForgottenLetterTaken, FoundBy::kModel,
       "ChannelTest.ALateLetterDoesNotRunAgainWhenItsNumberIsForgotten"},
      {&kBegunOutsideBatch, FoundBy::kModel,
       "LeagueTest.ATurnOfWhichTheReplicasDoNotKnowIsFoundOut"},
      {&kCancelEndsTurn, FoundBy::kTrial, "", "isolate"},
      {&kFailureKeepsState},
      {&kOpenTurnSaved},
      {&kOvertaking, FoundBy::kMargin,
       "a client's call is refused once a later call of this client has begun"},
      {&kOvertakenRuns, FoundBy::kModel, "OrderTest.WhatIsRunBehindWhatWasSentBehindItIsFoundOut"},
      {&kLaneChangesLink, FoundBy::kModel,
       "OrderTest.ALaneThatChangesItsLinkWithCallsInFlightIsFoundOut"},
      {&kChangePassesRead, FoundBy::kModel, "OrderTest.AWriteThatPassesAnOpenReadIsFoundOut"},
      {&kKeyWithoutPlace, FoundBy::kModel,
       "ClientCallsTest.ARefusedCallDoesNotRunBehindOneWithAKeyAfterAFailover"},
      {&kRunIdFromCall, FoundBy::kModel, "ReusedIdTest.ARunWithTheIdOfItsCallIsFoundOut"},
      {&kReadsInsideTurns},
      {&kPassivatedEarly, FoundBy::kTrial,
       "LifeTest.AnObjectThatGoesBeforeItsChangesAreSafeIsFoundOut"},
      {&kRowsOutsideBatch, FoundBy::kModel, "StateMapWithoutTest.PagesInALaterBatchAreFoundOut"},
      {&kReminderOutsideBatch, FoundBy::kTrial,
       "TimeTest.AReminderThatGoesOnOutsideTheBatchOfItsTurnIsFoundOut"},
      {&kNoticeOutsideBatch, FoundBy::kTrial, "WatchTest.ThatGoesBeforeItsNoticeHasRunIsFoundOut"},
      {&kAnyWatchEnds, FoundBy::kModel, "WatchTest.ThatIsEndedByTheNoticeOfAnEarlierOneIsFoundOut"},
      {&kSavepointOutsideBatch, FoundBy::kTrial,
       "TransactionWithoutTest.ALockOutsideOfTheBatchIsFoundOut"},
      {&kGrantNotCompared, FoundBy::kModel,
       "TransactionWithoutTest.AGrantThatIsNotComparedIsFoundOut"},
      {&kToldBeforeCommit, FoundBy::kTrial,
       "TransactionWithoutTest.ATellThatLeavesBeforeTheCommitIsFoundOut"},
      {&kOverTooSoon, FoundBy::kTrial,
       "TransactionWithoutTest.AnAnswerBeforeTheDecisionIsFoundOut"},
      {&kLockEndsByItself, FoundBy::kTrial,
       "TransactionWithoutTest.ALockThatEndsByItselfIsFoundOut"},
      {&kRunOutlivesExecution, FoundBy::kModel,
       "TransactionWithoutTest.ARunThatOutlivesItsExecutionIsFoundOut"},
      {&kRingUndecided, FoundBy::kModel, "HostileWithoutTest.ARingIsFoundOut"},
      {&kParticipantsBelieved, FoundBy::kModel,
       "HostileWithoutTest.AnUnhostedParticipantIsFoundOut"},
      {&kExposedNotAwaited, FoundBy::kTrial,
       "LocalCallTest.AnAnswerThatLeavesBeforeItIsFinalIsFoundOut"},
      {&kExposedLeftBehind, FoundBy::kTrial},
      {&kSnapshotInParts, FoundBy::kModel, "ExposedChanges.ThatReachALearnerOneByOneAreFoundOut"},
      {&kRetryOvertaken, FoundBy::kModel, "LocalCallTest.AOneWayCallThatOvertakesARetryIsFoundOut"},
      {&kCutNotHeld, FoundBy::kModel, "BackupTest.WhoseCutIsNotHeldIsFoundOut"},
      {&kHoldIgnored, FoundBy::kModel, "BackupTest.WhoseHoldIsIgnoredIsFoundOut"},
      {&kColdTakenForAbsent, FoundBy::kTrial, "ColdTest.WhomANewPrimaryDoesNotReadIsFoundOut", "",
       StateChoice::kOnDisk},
      {&kNotesSurviveSnapshot, FoundBy::kModel,
       "FeedTest.HearsOfAnErasureThatANewPrimaryHasMissed"},
      {&kBatchOnlyCompared, FoundBy::kModel, "FeedTest.ForgetsAHistoryThatOldDisksHaveUndone"},
      {&kSeenNotChecked, FoundBy::kModel, "FeedTest.MustScanIfItsLastAnswerIsFromAnotherHistory"},
      {&kUnsafeChangesFed, FoundBy::kModel, "FeedTest.GetsNoChangeThatAFailoverTakesBack"},
      {&kColdTakenForErased, FoundBy::kModel, "FeedTest.GetsChangesThatHaveLeftTheMemory"},
      {&kCutNotConfirmed, FoundBy::kModel, "FeedTest.GetsNoPointFromAFormerPrimary"},
      {&kIndexSeesTentative, FoundBy::kModel, "IndexTest.ShowsATransactionOnlyWhenItIsFinal"},
      {&kIndexSurvivesRollback, FoundBy::kModel, "IndexTest.IsFilledAgainAfterARollback"},
      {&kChangeOvertakesFilling, FoundBy::kModel, "IndexTest.TakesInOldActorsWhileTheyChange"},
      {&kFilledWithoutReceipts, FoundBy::kModel, "IndexTest.IsNotCompleteWhileEntriesAreUnderWay"},
  };
}

// Runs the seeds 1 to `seeds_max`, as `./dev sim --seeds 1..N` does, until a seed finds a problem.
// Begins with the seed `first`, and runs the seeds below it last. Returns the seed that found the
// problem, or 0 if no seed did.
inline uint64_t SeedThatFinds(const BrokenRule& broken, uint64_t seeds_max, RunResult& found,
                              uint64_t first = 1) {
  const Mutating mutating(*broken.mutation);
  RunOptions options;
  // The search uses runs in which work takes no virtual time.
  options.work = WorkChoice::kTakesNoTime;
  options.state = broken.state;
  if (!broken.prefix.empty()) options.prefix = broken.prefix;
  if (const char* prefix = std::getenv("TROUPE_PREFIX")) options.prefix = prefix;
  for (uint64_t i = 0; i < seeds_max; ++i) {
    options.seed = (first - 1 + i) % seeds_max + 1;
    found = RunSeed(options);
    if (!found.problems.empty()) return options.seed;
  }
  return 0;
}

}  // namespace troupe::sim
