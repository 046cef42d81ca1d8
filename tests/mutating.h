// For tests that switch off a rule, which only the preset `mutations` can (runtime/mutation.h).
#pragma once

#include <gtest/gtest.h>

#include <vector>

#include "troupe/runtime/mutation.h"

#define REQUIRE_MUTATIONS() \
  if (!::troupe::kHasMutations) GTEST_SKIP() << "switches off a rule: .ci/long mutations runs it"

namespace troupe {

// The values that a switch can have in this build.
inline std::vector<bool> MutationOffAndOn() {
  return kHasMutations ? std::vector{false, true} : std::vector{false};
}

}  // namespace troupe
