// The framework's method for a long poll, that is, a read that waits until an actor has news. The
// module that has entered the method (activation/framework_methods.h) holds the call outside the
// actor's mailbox. So the call does not occupy the actor, and does not delay a move of its shard.
// The number belongs to the core, because the sender treats such a call differently from others.
//
// Pure.
#pragma once

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/long_poll_ids.h"

namespace troupe {

inline constexpr uint16_t kWaitMethod = 40;

// A long poll is answered when only this much time is left until its deadline. A process that has
// too many open calls shortens the deadline to this time. The poll then does not wait at all, and
// so does not take the room of other calls.
inline constexpr absl::Duration kDeadlineWithoutWait = absl::Seconds(10);

// Method 0 of a long-poll interface (names/long_poll_ids.h) is a long poll, too.
inline bool IsWait(const CallHeader& call) {
  if (call.interface_id == kActivationInterface) return call.method_id == kWaitMethod;
  return IsLongPollInterface(call.interface_id) && call.method_id == 0;
}

}  // namespace troupe
