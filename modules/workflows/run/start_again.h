// Converts between the parameters of a workflow, such as `collect`, and those of the method that
// starts it again, `collectAgain`. The latter have the run that has ended as their second pointer
// (tools/capnpc/workflow_schema.h). Pure.
#pragma once

#include <cstdint>
#include <string>

#include "capnp/any.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/long_poll_ids.h"

namespace troupe::workflows {

// The methods of a workflow's result interface.
inline constexpr uint16_t kResultMethod = 0;
inline constexpr uint16_t kStartAgainMethod = 1;
inline bool AwaitsResult(uint64_t interface_id, uint16_t method_id) {
  return IsLongPollInterface(interface_id) && method_id == kResultMethod;
}

std::string EndedRunIn(capnp::AnyStruct::Reader again);
// These write into `out`, and return a reader of it.
capnp::AnyStruct::Reader WithoutEndedRun(capnp::AnyStruct::Reader again, OutgoingMessage& out);
capnp::AnyStruct::Reader AddEndedRun(capnp::AnyStruct::Reader plain, const std::string& run,
                                     OutgoingMessage& out);

}  // namespace troupe::workflows
