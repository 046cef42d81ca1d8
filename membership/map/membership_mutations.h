// The switches that skip single guards of the register and the cluster map.
//
// Each comment says what goes wrong while the switch is on. Only tests can turn one on
// (tests/mutations/README.md).
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// ---- The register

// A voter forgets the ballot that it has promised.
inline constexpr Mutation kPromiseForgotten{"promise_forgotten", "P2.1"};
// A voter answers before its promise or acceptance is on disk.
inline constexpr Mutation kAnswerBeforeDurable{"answer_before_durable", "P2.2"};
// A voter votes for a proposer that does not know the newest chosen value.
inline constexpr Mutation kStaleProposerServed{"stale_proposer_served", "P2.3"};
// While the voters are being changed, a majority of the old voters is enough.
inline constexpr Mutation kOneSetOnly{"one_set_only", "P2.4"};
// One new cluster map may contain two changes of the voters.
inline constexpr Mutation kTwoVoterChanges{"two_voter_changes", "P2.4"};

// ---- The commands that change the cluster map

// A node's new process replaces the current one without naming its boot number.
inline constexpr Mutation kReplacesAnyBoot{"replaces_any_boot", "P1.2"};
// The commands MarkDown and Readmit do not check the node's readmission count.
inline constexpr Mutation kMarkDownIgnoresReadmissions{"mark_down_ignores_readmissions", "P1.4"};
// Replicas that leave the in-sync set can never be elected as primary.
inline constexpr Mutation kElrNeverFilled{"elr_never_filled", "P3.7"};
// Replicas can be elected as primary although they have missed changes.
inline constexpr Mutation kElrNeverEmptied{"elr_never_emptied", "P3.7"};
// Any replica can join the in-sync set, and not only a learner on a node that is up.
inline constexpr Mutation kIsrTakesAnyone{"isr_takes_anyone", "P3.7"};
// The command AlterIsr does not check isr_version.
inline constexpr Mutation kAlterWithoutCompare{"alter_without_compare", "P3.15"};
// A node's new process takes over replicas on disk without holding the lock of the data directory.
inline constexpr Mutation kRenameWithoutLock{"rename_without_lock", "P3.18"};
// A node's new process takes over replicas although it has another data directory.
inline constexpr Mutation kRenameAnyStorage{"rename_any_storage", "P3.18"};
// A node's read leases become void although the node is not proven dead.
inline constexpr Mutation kNoWaitOnSuspicion{"no_wait_on_suspicion", "P4.3"};
// An index keeps its entries although a program that lacks it has been a member.
inline constexpr Mutation kIndexSurvivesRollback{"index_survives_rollback", "I3"};

}  // namespace troupe
