// StoredStructs: the maps that the actors of a type store beside their state, and the Cap'n Proto
// structs of their values. The cluster refuses a later program that has renamed one of these maps,
// or has changed its types incompatibly (docs/guide/schemas.md).
//
// Host() finds the StateMaps and DiskMaps that are members of the actor's class. For that, it makes
// and destroys one object of such a class, on its own thread. A class lists any other map, such as
// one that a method constructs, in a public function:
//
//   static void Declare(troupe::StoredStructs& stored) {
//     stored.Add<Product>("products");  // Its values are structs.
//     stored.Add("prices");
//   }
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "capnp/schema.h"
#include "kj/function.h"

namespace troupe {
namespace internal {

// This becomes true before main() if the program constructs a map anywhere for an actor of this
// interface. Host() makes a trial object only then, because the constructors of other classes might
// not expect one.
template <typename Interface>
inline bool has_maps = false;
template <typename Interface>
inline const bool kSetsHasMaps = (has_maps<Interface> = true);

}  // namespace internal

struct StoredStructs {
  // Declares a map whose values are of this Cap'n Proto struct. The overload below declares a map
  // of other values.
  template <typename Struct>
  void Add(std::string name) {
    by_name.insert_or_assign(name, capnp::Schema::from<Struct>());
    Add(std::move(name));
  }
  void Add(std::string name) { maps.try_emplace(std::move(name)); }

  // Host() calls this. It returns the maps that `ActorClass` declares, and those of an object from
  // `make`.
  template <typename ActorClass, typename Factory>
  static StoredStructs Of(Factory& make) {
    StoredStructs out;
    if constexpr (requires { ActorClass::Declare(out); }) ActorClass::Declare(out);
    if (internal::has_maps<typename ActorClass::ActorInterface>) out.AddMapsOf([&] { make(); });
    return out;
  }
  // The constructor of each map calls this. `code` identifies the map's class, and the types of its
  // keys and values.
  static void OnMap(const std::string& name, const std::string& code,
                    std::optional<capnp::StructSchema> values);

  std::map<std::string, capnp::StructSchema> by_name;
  std::map<std::string, std::string> maps;  // The code of each map. Empty for a map from Add().
  // Host() counts the fields of each struct in `by_name`, including those of inner structs.
  std::map<std::string, uint32_t> field_counts;

 private:
  void AddMapsOf(kj::FunctionParam<void()> construct);
};

}  // namespace troupe
