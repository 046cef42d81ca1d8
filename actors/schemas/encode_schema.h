// EncodeTypeSchema(): the schema of an actor type, for programs that were built without it.
//
// Pure.
#pragma once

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

struct ActorType;

// These return the schema as a message: of an actor type, or of an interface that no actor has.
Payload EncodeTypeSchema(const ActorType& type);
Payload EncodeTypeSchema(capnp::InterfaceSchema interface);

}  // namespace troupe
