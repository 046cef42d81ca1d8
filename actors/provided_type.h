// ProvidedType: the class of an object that the program provides, or that its code asks for.
//
// A plain value.
#pragma once

#include <string>
#include <type_traits>
#include <typeinfo>
#include <vector>

namespace troupe {

struct ProvidedType {
  template <typename T>
  static ProvidedType Of() {
    static_assert(std::is_object_v<T> && !std::is_pointer_v<T>,
                  "name the class itself, without & or *, as in Use<Config>()");
    return {&typeid(T), std::is_const_v<T>};
  }
  std::string Name() const;  // As in the source code, without const.

  const std::type_info* id;
  bool is_const;
};

namespace internal {

// The classes for which any code of the program calls Use(). The list is complete before main()
// begins, so Main can warn of a missing one when the node starts.
std::vector<ProvidedType>& UsedTypes();
template <typename T>
inline const bool kIsUsed = (UsedTypes().push_back(ProvidedType::Of<T>()), true);

}  // namespace internal
}  // namespace troupe
