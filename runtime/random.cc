#include "troupe/runtime/random.h"

#include <cstdio>

#include "troupe/runtime/fnv.h"

namespace troupe {

Random Random::Fork(std::string_view name) const { return Random(Fnv1a(name, state_)); }

std::string Id128::ToString() const {
  char text[33];
  std::snprintf(text, sizeof text, "%016llx%016llx", static_cast<unsigned long long>(hi),
                static_cast<unsigned long long>(lo));
  return text;
}

}  // namespace troupe
