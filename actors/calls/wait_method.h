// The framework's method for a read that waits until an actor has news. A module holds the call
// beside the actor (activation/deep_part.h), so it takes no turn and delays no move.
//
// Pure.
#pragma once

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/rows.h"

namespace troupe {

inline constexpr uint16_t kWaitMethod = 40;
inline constexpr TableId kWaitTable = 8;  // Of that module.

// A call stops waiting so long before its deadline. A process that has too many open calls cuts the
// deadline to this, so that waiting calls never take the room of others.
inline constexpr absl::Duration kDeadlineWithoutWait = absl::Seconds(10);

inline bool IsWait(const CallHeader& call) {
  return call.interface_id == kActivationInterface && call.method_id == kWaitMethod;
}

}  // namespace troupe
