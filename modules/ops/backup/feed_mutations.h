// The switches that skip single guards of the archive's feed (modules/archive/README.md).
//
// Each comment says what goes wrong while the switch is on. Only tests can turn one on.
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// A primary answers although the archiver has entries from a history that no longer exists.
inline constexpr Mutation kSeenNotChecked{"seen_not_checked", "A3"};
// The archiver gets changes that a failover may still take back.
inline constexpr Mutation kUnsafeChangesFed{"unsafe_changes_fed", "A3"};
// A changed entry that has left the memory counts as erased.
inline constexpr Mutation kColdTakenForErased{"cold_taken_for_erased", "A5"};
// A cut counts although another replica may have led one of its shards meanwhile.
inline constexpr Mutation kCutNotConfirmed{"cut_not_confirmed", "A5"};

}  // namespace troupe
