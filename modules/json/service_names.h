// The names that fields and enumerants have in the JSON of a web service. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "capnp/schema.capnp.h"

namespace troupe {

using JsonAnnotations = capnp::List<capnp::schema::Annotation>::Reader;

enum class NameStyle : uint8_t { kAsInSchema, kSnakeCase };
// Returns the style of the names within a struct. `outer` is that of the struct around it.
NameStyle StyleWithin(JsonAnnotations of_struct, NameStyle outer);

std::string NameForService(std::string_view name, JsonAnnotations annotations, NameStyle style);
bool IsNameOfService(std::string_view sent, std::string_view name, JsonAnnotations annotations);

}  // namespace troupe
