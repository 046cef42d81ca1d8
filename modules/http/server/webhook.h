// Webhooks: HTTP requests in a format that another service has chosen. An actor gets such a request
// as it was sent, so that it can check signatures.
//
// Pure functions.
#pragma once

#include <string_view>

#include "troupe/http/json/type_schema.h"
#include "troupe/http/server/http_message.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// Returns the parameters for a call of the method: the request, in the parameter whose type is
// HttpRequest (troupe.capnp). Throws FAILED if the method has no such parameter.
Payload WebhookParams(const HttpRequest& request, std::string_view body,
                      const TypeSchema::Method& method);

}  // namespace troupe
