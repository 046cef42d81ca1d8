// Turns Cap'n Proto messages into text for tests, such as "(by = 2, to = Account/alice)". Maps,
// sets, optionals and times look as in "(stock = {"tea": 3}, tags = {"new"}, due = none)".
//
// These functions never fail. For a message that is too large, the text only says its size.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "capnp/any.h"
#include "capnp/dynamic.h"
#include "capnp/schema.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe::testing {

// A function that returns the text for a reference to the actor with this id. The actor's type may
// be unknown.
using ActorNamer = std::function<std::string(const ActorId&)>;

enum class ListOrder : uint8_t {
  kAsWritten,
  kSorted,  // To compare lists that were written from an unordered container.
};

// Returns a message as text, without fields that are null pointers. If the struct is larger than 32
// KiB, the function that takes an AnyPointer only returns a text with the size.
std::string TextOf(capnp::DynamicStruct::Reader value, const ActorNamer& name,
                   ListOrder order = ListOrder::kAsWritten);
std::string TextOf(capnp::AnyPointer::Reader value, capnp::StructSchema schema,
                   const ActorNamer& name, ListOrder order = ListOrder::kAsWritten);

}  // namespace troupe::testing
