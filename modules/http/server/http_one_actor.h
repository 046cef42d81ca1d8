// The HTTP requests that show and patch one actor (docs/guide/inspect.md).
//
// For one event loop only. All references must outlive the tasks.
#pragma once

#include <string>

#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/host.h"

namespace troupe {

// GET and PATCH of /actors/TYPE/KEY
Task<HttpReply> ShowOrPatchActor(Host& host, JsonCalls& calls, const HttpRequest& request,
                                 std::string body, const Identify& identify);

}  // namespace troupe
