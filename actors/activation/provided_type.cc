#include "troupe/actors/provided_type.h"

#include "troupe/runtime/type_name.h"

namespace troupe {

std::string ProvidedType::Name() const { return TypeName(*id); }

std::vector<ProvidedType>& internal::UsedTypes() {
  static auto* const types = new std::vector<ProvidedType>;
  return *types;
}

}  // namespace troupe
