// Mutating: switches off one rule of the protocol while it exists. Only the preset `mutations` can
// do that (tests/mutations/README.md).
#pragma once

#include <gtest/gtest.h>

#include <vector>

#include "mutations/patched.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/runtime/mutation.h"

#define REQUIRE_MUTATIONS() \
  if (!::troupe::kHasMutations) GTEST_SKIP() << "switches off a rule: .ci/long mutations runs it"

namespace troupe {

// The mutation holds for all nodes and threads of the process. Only one can be on at a time.
class Mutating {
 public:
  // Does nothing unless `on`, which is for loops over MutationOffAndOn().
  explicit Mutating(const Mutation& mutation, bool on = true) : on_(on) {
    if (on_ && Exchange(&mutation) != nullptr) ADD_FAILURE() << "another mutation is on";
  }
  ~Mutating() {
    if (on_) Exchange(nullptr);
  }
  Mutating(const Mutating&) = delete;
  Mutating& operator=(const Mutating&) = delete;

 private:
  static const Mutation* Exchange([[maybe_unused]] const Mutation* mutation) {
#ifdef TROUPE_MUTATIONS
    return internal::active_mutation.exchange(mutation);
#else
    ADD_FAILURE() << "this build cannot switch off a rule: begin the test with REQUIRE_MUTATIONS()";
    return nullptr;
#endif
  }

  const bool on_;
};

// The values that a switch can have in this build.
inline std::vector<bool> MutationOffAndOn() {
  return kHasMutations ? std::vector{false, true} : std::vector{false};
}

}  // namespace troupe
