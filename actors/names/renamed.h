// FormerNames(): reads $Troupe.renamed, by which a schema says that a field, group, parameter,
// enumerant or method has had other names (docs/guide/schemas.md).
//
// Pure. capnpc-troupe uses it, too, so it needs nothing but Cap'n Proto.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "capnp/schema.capnp.h"

namespace troupe {

inline constexpr uint64_t kRenamedAnnotation = 0xd3b8e61f7a4c902c;  // As in troupe.capnp.

// The annotation separates several names by commas or spaces.
inline std::set<std::string> FormerNames(
    capnp::List<capnp::schema::Annotation>::Reader annotations) {
  std::set<std::string> names;
  for (const auto annotation : annotations) {
    if (annotation.getId() != kRenamedAnnotation) continue;
    for (std::string_view rest = annotation.getValue().getText().cStr(); !rest.empty();) {
      const size_t size = std::min(rest.find_first_of(", \t\r\n"), rest.size());
      if (size > 0) names.emplace(rest.substr(0, size));
      rest.remove_prefix(std::min(size + 1, rest.size()));
    }
  }
  return names;
}

}  // namespace troupe
