// Plan: the actions and faults of one run, as a seed chooses them.
//
// Pure. Source: Groce et al., "Swarm Testing", 2012: each seed leaves out some kinds of steps.
#pragma once

#include <array>

#include "troupe/testing/fuzzer.h"

namespace troupe::testing {

inline constexpr size_t kFuzzedNodes = 3;
inline constexpr size_t kPlanStepsMax = 1000;
inline constexpr size_t kChoicesSimplified = 8;  // Of each step. Later ones stay as they are.
using Choices = std::array<uint64_t, kChoicesSimplified>;

struct Step {
  enum class Kind : uint8_t {
    kAction,
    kKill,
    kKillInCall,  // Of the next actor that waits for a call.
    kPartition,
    kLoseAnswers,
    kMove,
    kDeactivate,
    kJump,
    kHurry,  // The next action has a short deadline.
    kPowerCut,
    kUpdate,    // Of one node, to the next version.
    kRollback,  // Of one node, to the version before.
  } kind = Kind::kAction;
  size_t number = 0;  // In the whole plan of its seed.
  size_t action = 0, client = 0;
  absl::Duration pause;  // Before the step.
  uint64_t seed = 0;
  std::map<size_t, uint64_t> simplified;  // Choices that replace those of the seed.
};

struct Plan {
  static Plan Of(const Script& script, uint64_t seed);
  // The text is "17" for a whole plan, or "17:3,5.0.2" for its steps 3 and 5, where choice 0 of the
  // latter is 2. Parse() throws FAILED for other texts.
  static Plan Parse(const Script& script, const std::string& text);
  std::string ToString() const;

  uint64_t seed = 0;
  std::vector<Step> steps = {};
};

}  // namespace troupe::testing
