// Declarations: what an actor's class tells troupe before the node starts. The class does so in a
// public function, which Host() calls:
//
//   static void Declare(troupe::Declarations& declare) {
//     declare.Uses<Mailer>();
//     declare.Map<Product>("products");
//   }
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "capnp/schema.h"
#include "troupe/actors/provided_type.h"

namespace troupe {

class Declarations {
 public:
  // Says that the actors or their workflows call Use() for these classes. A node that hosts the
  // type then does not start unless the program provides them, instead of failing at the first such
  // call.
  template <typename... Classes>
  void Uses() {
    (uses_.push_back(ProvidedType::Of<Classes>()), ...);
  }

  // Names a StateMap or DiskMap that is no member of the class, such as one that a method
  // constructs. The cluster can then refuse a later program that has renamed the map, or has
  // changed its values incompatibly (docs/guide/state.md). The first form is for a map whose
  // values are of this Cap'n Proto struct, and the second for all others.
  template <typename Struct>
  void Map(std::string name) {
    maps_.emplace_back(std::move(name), capnp::Schema::from<Struct>());
  }
  void Map(std::string name) { maps_.emplace_back(std::move(name), std::nullopt); }

 private:
  friend class TypeTable;
  std::vector<ProvidedType> uses_;
  std::vector<std::pair<std::string, std::optional<capnp::StructSchema>>> maps_;
};

}  // namespace troupe
