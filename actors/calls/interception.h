// Interception: runs the interceptors of a node for one call.
//
// Internal to activations and pools. For one event loop only.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Runs Before() of the interceptors. Returns the error of the one that refuses the call, if any.
// `code` stands for the called method, which is blamed if an interceptor crashes or blocks.
[[nodiscard]] std::optional<kj::Exception> Intercept(InboundCall& call, const ActorType& type,
                                                     const UserCode& code, const std::string& node);

}  // namespace troupe
