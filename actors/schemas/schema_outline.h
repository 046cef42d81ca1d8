// SchemaOutline: makes the outline (membership/map/outline.h) of a Cap'n Proto schema.
//
// Pure. troupe does not use capnp::SchemaLoader, because that compares only layouts, and would not
// notice that two methods or fields have changed places.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "capnp/schema.h"

namespace troupe {

// The outline of an interface, as a client and a node compare it.
struct SchemaOutline {
  std::string text;
  uint64_t hash = 0;  // The hash of `text`.
  // The interface id and the number of each `$readOnly` method. Set by OutlinesFrom(), never sent.
  std::vector<std::pair<uint64_t, uint16_t>> reads = {};
};
using Outlines = std::map<uint64_t, SchemaOutline>;  // The key is the interface's id.

SchemaOutline OutlineOf(capnp::InterfaceSchema schema);
// Returns the outlines of the interface, and of all interfaces whose refs occur in the parameters
// and results of its methods, directly or indirectly.
Outlines OutlinesFrom(capnp::InterfaceSchema schema);

// Returns the outline of all that a cluster stores for an actor type. That includes the interface,
// because calls and answers are stored, too. `stored` and `maps` are those of StoredStructs.
// `by_id` are the structs and enums that are stored under their ids: declared errors, and what
// workflows record.
std::string OutlineOfType(capnp::InterfaceSchema interface,
                          std::optional<capnp::StructSchema> state,
                          const std::map<std::string, capnp::StructSchema>& stored = {},
                          const std::map<std::string, std::string>& maps = {},
                          uint32_t state_version = 0, std::vector<capnp::Schema> by_id = {});

// Returns the name under which an outline lists the values of the map `name`.
std::string RootOfStored(const std::string& name);

}  // namespace troupe
