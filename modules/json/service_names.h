// The names that fields and enumerants have in the JSON of a web service. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/schema.capnp.h"

namespace troupe {

using JsonAnnotations = capnp::List<capnp::schema::Annotation>::Reader;

enum class NameStyle : uint8_t { kAsInSchema, kSnakeCase };
// Whether a struct has $Troupe.snakeCase, which also holds for the structs within it.
bool HasSnakeCase(JsonAnnotations of_struct);

// Returns the name that $Troupe.jsonName gives. A service must send it exactly so.
std::optional<std::string_view> GivenJsonName(JsonAnnotations annotations);

// False after several renamings without $Troupe.jsonName, because the first name is not known then.
bool HasNameForService(JsonAnnotations annotations);
// Returns the name that is sent to a service. Requires HasNameForService().
std::string NameForService(std::string_view name, JsonAnnotations annotations, NameStyle style);

// Without $Troupe.jsonName, a service may send each name whose Folded() is one of these.
std::vector<std::string> FoldedSpellings(std::string_view name, JsonAnnotations annotations);
std::string Folded(std::string_view name);  // In lower case, and with '_' for '-'.

}  // namespace troupe
