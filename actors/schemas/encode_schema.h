// EncodeTypeSchema(): the schema of an actor type, for programs that were built without it.
//
// Pure.
#pragma once

#include <optional>
#include <span>

#include "capnp/schema.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/error.h"

namespace troupe {

// An error that a method declares with $Troupe.throws.
struct MethodError {
  uint64_t interface_id;
  uint16_t method_id;
  capnp::StructSchema schema;
  const internal::ErrorClass* known;
};

// Returns the schema of an actor type as a message. `state` is the struct for the actor's state.
Payload EncodeTypeSchema(capnp::InterfaceSchema interface, std::optional<capnp::StructSchema> state,
                         std::span<const MethodError> errors = {});

}  // namespace troupe
