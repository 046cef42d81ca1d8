// ReadPatch(): applies a JSON merge patch (RFC 7386) to a state, and returns the fields that
// change.
//
// The members of an object are merged into a struct or a map. All other values, also lists, replace
// what was there. null gives a field its default value, and removes the entry of a map. Beyond the
// RFC, a member of a union replaces the one that is set, and null selects a member of the type
// Void.
//
// For one event loop only.
#pragma once

#include <string_view>

#include "troupe/http/json/json_actor.h"
#include "troupe/queries/client/from_node.h"

namespace troupe {

// Sets the version, values and fields of the result. Throws FAILED, naming the field and what was
// expected, if the patch does not fit the schema.
NodeQueries::Patch ReadPatch(JsonCalls& calls, const TypeSchema& type, const ShownActor& actor,
                             std::string_view json);

}  // namespace troupe
