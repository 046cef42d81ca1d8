// What this module enters into an ActorType when a program hosts a type with workflows.
//
// Only for generated code, the test kit and the module itself. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "capnp/any.h"
#include "troupe/runtime/task.h"

namespace troupe {
struct ActorType;
}

namespace troupe::workflows {

class Steps;

// $Troupe.workflow and $Troupe.signal of troupe.capnp.
inline constexpr uint64_t kWorkflowAnnotation = 0xdb47f2a0c8196e53;
inline constexpr uint64_t kSignalAnnotation = 0xa94c61e7d20b83f5;

// Calls the static function of one of a type's workflows.
using WorkflowCaller = Task<void> (*)(Steps& steps, uint64_t interface_id, uint16_t method_id,
                                      capnp::AnyStruct::Reader params);

// Tells the core how to treat the calls of signals, of results and of HasWorkflows.
void MarkMethods(ActorType& type);

// Does that, too, and adds what a type needs to run its workflows. `keep_histories` is the
// kKeepHistories of the actor's class.
void AddToType(ActorType& type, WorkflowCaller caller,
               std::optional<absl::Duration> keep_histories);

WorkflowCaller CallerOf(const ActorType& type);  // Null if the type has no workflows.
std::optional<absl::Duration> KeepHistoriesOf(const ActorType& type);

}  // namespace troupe::workflows
