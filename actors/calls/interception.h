// Interception: runs the interceptors of a node for one call.
//
// Internal to activations and pools. For one event loop only.
#pragma once

#include <string>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Runs Before() of the interceptors. If one of them refuses the call, answers the call and returns
// false. `code` stands for the called method, which is blamed if an interceptor crashes or blocks.
bool Intercept(InboundCall& call, const ActorType& type, const UserCode& code,
               const std::string& node);

}  // namespace troupe
