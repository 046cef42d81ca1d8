// Finds the fields that a schema marks with $Troupe.secret, and prints messages without them.
// Whatever shows parameters, results or state to anybody but their caller must hide these fields.
//
// Pure.
#pragma once

#include <string>

#include "capnp/dynamic.h"

namespace troupe {

inline constexpr char kHiddenSecret[] = "<secret>";  // Stands in place of the value.

// Parameters and results are fields, too. All that is inside a secret field is secret.
bool IsSecret(capnp::StructSchema::Field field);

// Returns the text that Cap'n Proto prints for a struct, with kHiddenSecret for each secret, at
// whatever depth: (name = "ann", password = <secret>).
std::string TextWithoutSecrets(capnp::DynamicStruct::Reader value);

}  // namespace troupe
