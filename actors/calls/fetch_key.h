// The header Idempotency-Key of the requests that ActorContext::Fetch() sends (docs/protocol.md
// P6.6).
//
// Pure.
#pragma once

#include <optional>

#include "kj/function.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/web_request.h"

namespace troupe {

// Gives a request without a key the id from `take_id`, which must be the same whenever the calling
// code runs again. If there is no such id and a repeated request could do harm, throws FAILED.
void AddFetchKey(WebRequest& request, kj::FunctionParam<std::optional<Id128>()> take_id);

}  // namespace troupe
