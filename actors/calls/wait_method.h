// The framework's method for a read that waits until an actor has news. The module that has
// entered the method (activation/framework_methods.h) holds the call beside the actor, so the call
// takes no turn and delays no move. Its number is the core's, because its sender treats it
// differently from other calls.
//
// Pure.
#pragma once

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

inline constexpr uint16_t kWaitMethod = 40;

// A call stops waiting so long before its deadline. A process that has too many open calls cuts the
// deadline to this, so that waiting calls never take the room of others.
inline constexpr absl::Duration kDeadlineWithoutWait = absl::Seconds(10);

inline bool IsWait(const CallHeader& call) {
  return call.interface_id == kActivationInterface && call.method_id == kWaitMethod;
}

}  // namespace troupe
