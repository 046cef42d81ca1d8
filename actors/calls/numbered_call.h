// NumberedCall: one of a numbered sequence of calls from an actor to one callee.
//
// Used by actors of troupe itself that call many other actors, such as topics. Such an actor stores
// for each callee up to which number its calls are answered. The journal forgets the calls below
// that number (docs/protocol.md P6.19).
#pragma once

#include <cstdint>

#include "troupe/actors/call_metadata.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"

namespace troupe {

struct NumberedCall {
  ActorId target;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params;

  // `sequence` identifies a sequence of calls, and `number` is this call's position in it. Both
  // stay the same when the call is repeated. Numbers rise within a sequence. As long as the caller
  // keeps its state, it never reuses the number of an answered call.
  uint64_t sequence = 0;
  uint64_t number = 0;
  uint64_t part = 0;  // 0 or 1. Distinguishes two calls that have the same number.
  // All calls with lower numbers are answered, according to the caller's state, and are never
  // repeated.
  uint64_t oldest = 0;
  // If true, the call follows the rules for Tell(): an observer gets it at most once, and the call
  // counts as answered when the observer's client has received it.
  bool told = true;
  CallMetadata metadata = {};

  // The id for ResumeContext::Forget().
  static Id128 IdOf(uint64_t sequence, uint64_t number, uint64_t part) {
    return {sequence, number << 1 | part};
  }
};

}  // namespace troupe
