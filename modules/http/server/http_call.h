// Functions for HTTP requests that call actors or publish to topics. They check the request, and
// read the caller's credentials, the time limit and the call's id from it.
//
// Pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "troupe/actors/call_origin.h"
#include "troupe/http/json/type_schema.h"
#include "troupe/http/server/http_message.h"

namespace troupe {

// Adds what the node knows about a client to the metadata of the client's calls.
using Identify = std::function<CallMetadata(const CallMetadata& sent)>;

// Returns the options for the call that a request asks for. Throws FAILED if the idempotency key is
// too long.
CallOptions OptionsOf(const HttpRequest& request, const Identify& identify);

// Returns an error reply if the call cannot be made, because `method` is null (the type has no such
// method), because a POST request has parameters in its query, or because the body is not JSON
// according to its Content-Type. Otherwise returns nothing.
std::optional<HttpReply> WhyNotCalled(const HttpRequest& request, const std::string& body,
                                      const TypeSchema& type, const TypeSchema::Method* method);

}  // namespace troupe
