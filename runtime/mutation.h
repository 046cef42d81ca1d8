// Mutation: a switch by which a test turns off one rule of the protocol, to show that the loss is
// noticed (docs/simulation.md).
//
// Only builds with the option TROUPE_MUTATIONS have such switches. In all others a Mutation is the
// constant false, so the compiler drops the code behind it.
#pragma once

#include <stdexcept>

namespace troupe {

#ifdef TROUPE_MUTATIONS

inline constexpr bool kHasMutations = true;
using Mutation = bool;

#else

inline constexpr bool kHasMutations = false;
struct Mutation {
  constexpr Mutation(bool on) {
    if (on) throw std::logic_error("only a build with TROUPE_MUTATIONS can switch off a rule");
  }
  constexpr operator bool() const { return false; }
};

#endif

}  // namespace troupe
