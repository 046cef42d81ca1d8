// RefsPassed(): finds the actors that the parameters of a call name, at any depth. Pure.
#pragma once

#include <set>

#include "capnp/schema.h"
#include "troupe/actors/call_origin.h"

namespace troupe {

// `params` must have been made from JSON, which cannot fill an AnyPointer. Refs can be read only
// with an `origin`, which is not called.
std::set<ActorId> RefsPassed(const Payload& params, capnp::StructSchema schema,
                             kj::Own<CallOrigin> origin);

}  // namespace troupe
