// JsonOfRepair(): paused runs and dead letters as JSON, for HTTP and for the shell.
//
// For one event loop only.
#pragma once

#include "troupe/http/json/json_calls.h"
#include "troupe/queries/repairs.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// Turns the `params` of each entry into JSON. They become empty if they cannot be read, as for a
// reminder. `calls` must outlive the promise.
kj::Promise<RepairReport> WithParamsAsJson(JsonCalls& calls, RepairReport report);

// `report` is a result of WithParamsAsJson().
Json JsonOfRepair(RepairSubject subject, const RepairReport& report);

}  // namespace troupe
