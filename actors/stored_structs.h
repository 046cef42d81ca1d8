// StoredStructs: the maps that the actors of a type store beside their state, and the Cap'n Proto
// structs of their values. The cluster refuses a later program that has renamed one of them, or in
// which one does not fit (docs/guide/schemas.md).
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

// Is true before main() if the program constructs a map anywhere for an actor of this interface.
// So Host() need not make an object of any other class, whose constructor might not expect that.
template <typename Interface>
inline bool has_maps = false;
template <typename Interface>
inline const bool kSetsHasMaps = (has_maps<Interface> = true);

}  // namespace internal

struct StoredStructs {
  // `name` says where the struct is stored. For a StateMap, it is the map's name.
  template <typename Struct>
  void Add(std::string name) {
    by_name.insert_or_assign(name, capnp::Schema::from<Struct>());
    Add(std::move(name));
  }
  void Add(std::string name) { maps.try_emplace(std::move(name)); }

  // Returns what `ActorClass` declares, and the maps of an object from `make`.
  template <typename ActorClass, typename Factory>
  static StoredStructs Of(Factory& make) {
    StoredStructs out;
    if constexpr (requires { ActorClass::Declare(out); }) ActorClass::Declare(out);
    if (internal::has_maps<typename ActorClass::ActorInterface>) out.AddMapsOf([&] { make(); });
    return out;
  }
  // The constructor of each map calls this. `code` stands for its class, keys and values.
  static void OnMap(const std::string& name, const std::string& code,
                    std::optional<capnp::StructSchema> values);

  std::map<std::string, capnp::StructSchema> by_name;
  std::map<std::string, std::string> maps;       // Their codes, which are empty after Add().
  std::map<std::string, uint32_t> field_counts;  // Of `by_name`, with inner structs. Set by Host().

 private:
  void AddMapsOf(kj::FunctionParam<void()> construct);
};

}  // namespace troupe
