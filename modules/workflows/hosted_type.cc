#include "troupe/workflows/hosted_type.h"

#include <any>

#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/actors/type_table.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {
namespace {

struct HostedWorkflows {
  WorkflowCaller caller = nullptr;
  std::optional<absl::Duration> keep_histories = std::nullopt;
};

HostedWorkflows HostedWorkflowsOf(const ActorType& type) {
  const auto found = type.of_modules.find(Workflows::kTable);
  if (found == type.of_modules.end()) return {};
  return std::any_cast<const HostedWorkflows&>(found->second);
}

}  // namespace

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

void AddToType(ActorType& type, WorkflowCaller caller,
               std::optional<absl::Duration> keep_histories) {
  MarkMethods(type);
  type.of_modules[Workflows::kTable] = HostedWorkflows{caller, keep_histories};
  const auto& schemas = recorded::Schemas();
  type.stored.by_id.insert(type.stored.by_id.end(), schemas.begin(), schemas.end());
}

WorkflowCaller CallerOf(const ActorType& type) { return HostedWorkflowsOf(type).caller; }

std::optional<absl::Duration> KeepHistoriesOf(const ActorType& type) {
  return HostedWorkflowsOf(type).keep_histories;
}

}  // namespace troupe::workflows
