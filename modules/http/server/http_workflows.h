// Answers GET /workflows, which finds workflows by their status, their id or their actors.
//
// Used on the event loop of one worker. The arguments must outlive the promise.
#pragma once

#include "kj/async.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/host.h"

namespace troupe {

kj::Promise<HttpReply> ListWorkflowsByHttp(Host& host, JsonCalls& calls, const HttpRequest& request,
                                           const Identify& identify);

}  // namespace troupe
