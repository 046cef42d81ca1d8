// Mutation: a switch by which a test turns off one rule of the protocol, to show that the tests
// notice the loss (tests/mutations/README.md).
//
// Only builds with the option TROUPE_MUTATIONS can turn a switch on. In all others Mutated() is the
// constant false, so read `x && !Mutated(...)` and `x || Mutated(...)` as just `x`.
#pragma once

#include <atomic>
#include <string_view>

namespace troupe {

// Declare each as `inline constexpr`, because its address identifies it.
struct Mutation {
  std::string_view name;
  std::string_view rule;  // Its number in docs/protocol.md, docs/channels.md or a module's README.
};

#ifdef TROUPE_MUTATIONS

inline constexpr bool kHasMutations = true;

namespace internal {
// Holds for all nodes and threads of the process. Only tests/mutating.h sets it.
inline std::atomic<const Mutation*> active_mutation = nullptr;
}  // namespace internal

inline bool Mutated(const Mutation& mutation) {
  return internal::active_mutation.load(std::memory_order_relaxed) == &mutation;
}

#else

inline constexpr bool kHasMutations = false;

constexpr bool Mutated(const Mutation&) { return false; }

#endif

}  // namespace troupe
