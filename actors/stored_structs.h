// StoredStructs: the maps that the actors of a type store beside their state, and the Cap'n Proto
// structs of their values. The cluster refuses a later program that has renamed one of these maps,
// or has changed its types incompatibly (docs/guide/schemas.md).
//
// Host() finds the StateMaps and DiskMaps that are members of the actor's class. For that, it makes
// and destroys one object of such a class, on its own thread. A class names any other map in its
// Declarations (declarations.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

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
  // Host() calls this. It returns the maps of an object from `make`.
  template <typename ActorClass, typename Factory>
  static StoredStructs Of(Factory& make) {
    StoredStructs out;
    if (internal::has_maps<typename ActorClass::ActorInterface>) out.AddMapsOf([&] { make(); });
    return out;
  }
  // The constructor of each map calls this. `code` identifies the map's class, and the types of its
  // keys and values.
  static void OnMap(const std::string& name, const std::string& code,
                    std::optional<capnp::StructSchema> values);

  std::map<std::string, capnp::StructSchema> by_name;
  std::map<std::string, std::string> maps;  // The code of each map. Empty if only declared.
  // Further structs and enums that modules store in their rows. The cluster compares them by id.
  std::vector<capnp::Schema> by_id;
  // Host() counts the fields of each struct in `by_name`, including those of inner structs.
  std::map<std::string, uint32_t> field_counts;

 private:
  void AddMapsOf(kj::FunctionParam<void()> construct);
};

}  // namespace troupe
