// EncodeTypeSchema(): the schema of an actor type, for programs that were built without it.
//
// Pure.
#pragma once

#include <optional>

#include "capnp/schema.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// Returns the schema of an actor type as a message. `state` is the struct for the actor's state.
Payload EncodeTypeSchema(capnp::InterfaceSchema interface,
                         std::optional<capnp::StructSchema> state);

}  // namespace troupe
