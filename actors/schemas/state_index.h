// StateIndex: an index that the struct of an actor's state declares by $Troupe.index.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "capnp/schema.h"

namespace troupe {

struct StateIndex {
  std::string name;  // Such as "byRestaurantAndStatus".
  // A hash of the numbers of its fields. So a new name, also of a field, keeps the entries.
  uint64_t id = 0;
  std::vector<capnp::StructSchema::Field> by = {};
  std::optional<capnp::StructSchema::Field> order = std::nullopt;
};

// Returns the indexes in the order of their annotations. Throws FAILED if one names no field of the
// struct.
std::vector<StateIndex> IndexesOf(capnp::StructSchema state);

}  // namespace troupe
