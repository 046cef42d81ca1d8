// Literals: writes the default values of a schema in C++.
#pragma once

#include <string>

#include "capnp/schema.capnp.h"

namespace troupe::capnpc {

// Returns the C++ literal for a default value: a number, a bool, text or data. Returns "" for zero,
// false, and empty text or data, because C++ members begin with these values anyway. For enums, use
// UpperCase(). A literal for text or data can initialize both a string and a string_view.
std::string Literal(capnp::schema::Value::Reader value);

// Returns the C++ literal for the bits with which Cap'n Proto XORs a number, bool or enum that has
// this default, or "" if they are 0.
std::string DefaultBits(capnp::schema::Value::Reader value);

}  // namespace troupe::capnpc
