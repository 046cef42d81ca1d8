// The ids of long-poll interfaces. Such an interface belongs to a method that starts work which
// outlives the call. Its method 0 waits for the end of that work, and the errors of its methods
// tell how the work stands. For example, the generator declares one for each workflow.
//
// The ids of all these interfaces end alike, so that a caller or a node without the schema still
// knows that such a call may stay open for long (calls/wait_method.h).
//
// Pure. The ids are part of compiled schemas and of stored calls, so they must never change.
#pragma once

#include <cstdint>

namespace troupe {

inline constexpr uint64_t kLongPollInterfaceEnd = 0x776f726b;

// The arguments name the method that starts the work.
constexpr uint64_t LongPollInterfaceOf(uint64_t interface_id, uint16_t method_id) {
  const uint64_t mixed = (interface_id ^ interface_id >> 32) + method_id;
  return uint64_t{1} << 63 | mixed << 32 | kLongPollInterfaceEnd;
}
constexpr bool IsLongPollInterface(uint64_t interface_id) {
  return static_cast<uint32_t>(interface_id) == kLongPollInterfaceEnd;
}

}  // namespace troupe
