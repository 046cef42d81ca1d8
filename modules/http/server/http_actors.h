// The HTTP requests about actors that call none of their methods (docs/guide/queries.md).
//
// For one event loop only. All arguments must outlive the promises.
#pragma once

#include "kj/async.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/host.h"

namespace troupe {

// GET /actors/TYPE
kj::Promise<HttpReply> ListActors(Host& host, JsonCalls& calls, const HttpRequest& request,
                                  const Identify& identify);
// GET /indexes/TYPE/INDEX
Task<HttpReply> FindActors(Host& host, JsonCalls& calls, const HttpRequest& request,
                           const Identify& identify);
// DELETE /actors/TYPE/KEY
kj::Promise<HttpReply> EraseActor(Host& host, JsonCalls& calls, const HttpRequest& request,
                                  const Identify& identify);
// /runs and /dead-letters
kj::Promise<HttpReply> RepairByHttp(JsonCalls& calls, const HttpRequest& request,
                                    const Identify& identify);

}  // namespace troupe
