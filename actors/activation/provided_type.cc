#include "troupe/actors/provided_type.h"

#include <cxxabi.h>

#include <cstdlib>
#include <memory>

namespace troupe {

std::string ProvidedType::Name() const {
  const std::unique_ptr<char, decltype(&std::free)> demangled(
      abi::__cxa_demangle(id->name(), nullptr, nullptr, nullptr), &std::free);
  return demangled != nullptr ? demangled.get() : id->name();
}

std::vector<ProvidedType>& internal::UsedTypes() {
  static auto* const types = new std::vector<ProvidedType>;
  return *types;
}

}  // namespace troupe
