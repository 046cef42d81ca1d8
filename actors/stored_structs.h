// StoredStructs: the Cap'n Proto structs that the actors of a type store beside their state, such
// as the values of their StateMaps. The cluster refuses a later program in which one of them does
// not fit (docs/guide/schemas.md).
//
// An actor class lists them in a public function, which Host() calls:
//
//   static void Declare(troupe::StoredStructs& stored) { stored.Add<Product>("products"); }
#pragma once

#include <map>
#include <string>
#include <utility>

#include "capnp/schema.h"

namespace troupe {

struct StoredStructs {
  // `name` says where the struct is stored. For a StateMap, it is the map's name.
  template <typename Struct>
  void Add(std::string name) {
    by_name.insert_or_assign(std::move(name), capnp::Schema::from<Struct>());
  }

  std::map<std::string, capnp::StructSchema> by_name;
};

}  // namespace troupe
