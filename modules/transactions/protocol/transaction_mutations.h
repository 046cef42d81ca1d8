// The switches that skip single guards of transactions.
//
// Each comment says what goes wrong while the switch is on. Only tests can turn one on
// (tests/mutations/README.md).
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// An actor says that a transaction is over which it may yet commit.
inline constexpr Mutation kOverTooSoon{"over_too_soon", "P6.15"};
// Every participant undoes its changes at the time limit, without asking for the outcome.
inline constexpr Mutation kLockEndsByItself{"lock_ends_by_itself", "P6.15"};
// A run goes on after a failover of its caller, which then repeats calls under the same locks.
inline constexpr Mutation kRunOutlivesExecution{"run_outlives_execution", "P6.15"};
// A commit may name participants that no node hosts.
inline constexpr Mutation kParticipantsBelieved{"participants_believed", "P6.15"};

}  // namespace troupe
