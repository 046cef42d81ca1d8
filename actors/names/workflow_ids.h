// The ids by which the generator, the core and the modules recognize the methods of workflows.
//
// Pure. They are part of compiled schemas and of stored calls, so they must never change.
#pragma once

#include <cstdint>

namespace troupe {

// $Troupe.workflow and $Troupe.signal of troupe.capnp.
inline constexpr uint64_t kWorkflowAnnotation = 0xdb47f2a0c8196e53;
inline constexpr uint64_t kSignalAnnotation = 0xa94c61e7d20b83f5;

inline constexpr uint8_t kWorkflowsTable = 7;  // See Module::table().

// For each workflow, such as `collect`, the generator declares one more interface, whose only
// method `collectResult` waits for the workflow's end. The ids of all these interfaces end alike,
// so that a caller without the schema still knows that such a call may stay open for long.
inline constexpr uint64_t kResultInterfaceEnd = 0x776f726b;
constexpr uint64_t ResultInterfaceOf(uint64_t interface_id, uint16_t workflow_method_id) {
  const uint64_t mixed = (interface_id ^ interface_id >> 32) + workflow_method_id;
  return uint64_t{1} << 63 | mixed << 32 | kResultInterfaceEnd;
}
constexpr bool IsResultInterface(uint64_t interface_id) {
  return static_cast<uint32_t>(interface_id) == kResultInterfaceEnd;
}

}  // namespace troupe
