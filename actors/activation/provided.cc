#include "troupe/actors/provided.h"

#include <cxxabi.h>

#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {

void Provided::Add(const std::type_info& type, std::shared_ptr<void> object) {
  objects_.insert_or_assign(type, std::move(object));
}

void* Provided::Find(const std::type_info& type) const {
  if (const auto found = objects_.find(type); found != objects_.end()) return found->second.get();
  const std::unique_ptr<char, decltype(&std::free)> demangled(
      abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free);
  const char* const name = demangled != nullptr ? demangled.get() : type.name();
  Throw(Failed(absl::StrCat("Use<", name, ">() has found nothing: the program must call Provide<",
                            name, ">() before its node starts")));
}

}  // namespace troupe
