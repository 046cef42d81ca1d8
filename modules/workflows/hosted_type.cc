#include "troupe/workflows/hosted_type.h"

#include <any>

#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/actors/type_table.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {

void MarkMethods(ActorType& type) {
  for (auto& [key, method] : type.methods) {
    const bool is_signal = method.HasAnnotation(kSignalAnnotation);
    if (is_signal || IsLongPollInterface(key.first)) method.screened_by = Workflows::kTable;
    // Such a call fails if its workflow has ended or is unknown. That is no fault of the actor's
    // code, and failed workflows have their own metrics.
    if (is_signal || key.first == capnp::typeId<schema::HasWorkflows>())
      method.failures_are_outcomes = true;
  }
}

void AddToType(ActorType& type, WorkflowCaller caller) {
  MarkMethods(type);
  type.of_modules[Workflows::kTable] = caller;
  const auto& schemas = recorded::Schemas();
  type.stored.by_id.insert(type.stored.by_id.end(), schemas.begin(), schemas.end());
}

WorkflowCaller CallerOf(const ActorType& type) {
  const auto found = type.of_modules.find(Workflows::kTable);
  return found == type.of_modules.end() ? nullptr : std::any_cast<WorkflowCaller>(found->second);
}

}  // namespace troupe::workflows
