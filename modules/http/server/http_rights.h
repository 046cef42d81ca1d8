// The rights for HTTP requests that a node answers by itself. The calls that requests cause are
// judged like all others (actors/shard/call_rights.h).
#pragma once

#include <optional>

#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/node_pages.h"

namespace troupe {

// Returns the refusal of a request whose answer, or whose errors, would show the caller a schema or
// the keys of others.
std::optional<HttpReply> WhyForbidden(NodePages& node, JsonCalls& calls, const HttpRequest& request,
                                      const Identify& identify);
// Returns true if the caller may read the schema of the type.
bool MayKnow(NodePages& node, const HttpRequest& request, const Identify& identify, uint64_t type);

}  // namespace troupe
