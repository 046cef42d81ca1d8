// Remains: what a workflow leaves behind if it ends at once, because it is terminated or its actor
// is erased (README.md, W14). They are read from the history alone, since the code may be gone.
//
// Does no I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

// A compensation that is due, and has not succeeded.
struct Owed {
  Undo undo;
  Effect effect = Effect::kTaken;  // Of the step that it undoes.
  // The name of that step, if it is a call or a child that is still under way.
  std::string open_step = {};
  // The steps that the compensation has made so far are those from `first_step` to before
  // `end_step`.
  uint32_t first_step = 0;
  uint32_t end_step = 0;
};

struct Remains {
  std::vector<Owed> owed;               // In the order in which they would have run.
  std::vector<OtherWorkflow> children;  // Those that may still run, and are not cancelled yet.
  std::vector<uint32_t> open_effects;
};

Remains RemainsOf(const Histories& histories, const std::string& id, const Record& record);

// Returns the input with the outcome of a call or an effect, if that has arrived.
std::optional<Input> OutcomeOf(const Histories& histories, const std::string& id,
                               const Record& record, uint32_t step);

}  // namespace troupe::workflows
