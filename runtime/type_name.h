// TypeName(): the name of a C++ type as it is written in code, for error messages.
//
// Pure.
#pragma once

#include <cxxabi.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <typeinfo>

namespace troupe {

inline std::string TypeName(const std::type_info& type) {
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free);
  return name != nullptr ? name.get() : type.name();
}

}  // namespace troupe
