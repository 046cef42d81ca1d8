// Finds workflows without knowing their actors, for HTTP and the command `troupe`.
//
// A query finds the actors that may have such a workflow, without activating any. Only these are
// then asked, by their method listWorkflows. So this needs nothing of the module `workflows`.
//
// For one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "troupe/http/json/json_calls.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// Each member that is empty allows all.
struct WorkflowFilter {
  std::optional<uint64_t> type = std::nullopt;
  std::string prefix = {};  // Of the actor's key.
  std::string where = {};   // A condition on the actor's state.
  std::string status = {};
  std::string id = {};
};

// Returns an error unless `status` may be that of a filter.
absl::Status CheckWorkflowStatus(const std::string& status);
// Returns the query for the actors that may have a workflow which fits.
ActorQuery ActorsWithWorkflows(const WorkflowFilter& filter, const ClusterState& map);

// Workflows are in the order of the ids of their types, their keys, and their own ids.
struct WorkflowPlace {
  uint64_t type = 0;
  std::string key = {};
  std::string id = {};  // Empty: after all workflows of that actor.
};

struct WorkflowPage {
  std::vector<Json> workflows;  // Each is a WorkflowInfo, with the further member "actor".
  std::optional<WorkflowPlace> next;
  std::vector<kj::Exception> errors;  // Of types and actors that have not answered.
};

struct WorkflowPaging {
  std::optional<WorkflowPlace> after = std::nullopt;
  size_t limit = 100;
};

// A page ends early, even if it is empty, once it has taken some seconds. `host` and `calls` must
// outlive the promise, and `calls` must have a map.
kj::Promise<WorkflowPage> FindWorkflows(Host& host, JsonCalls& calls, WorkflowFilter filter,
                                        WorkflowPaging paging, SendOptions options);

}  // namespace troupe
