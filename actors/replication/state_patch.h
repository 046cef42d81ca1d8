// StatePatch: the difference between two encoded states of an actor. The primary sends it instead
// of the new state, so that a small change of a large state takes few bytes (docs/protocol.md
// P3.3).
//
// A plain value. A patch finds bytes that have stayed at their place, counted from the beginning or
// from the end of the state. It does not find bytes that have moved in another way.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

struct StatePatch {
  // How to build the new state: take the first `front` bytes of the old state, padded with zeros if
  // it is shorter. Overwrite parts of them with the runs below. Then append the last `back` bytes
  // of the old state.
  size_t front = 0;
  size_t back = 0;
  struct Run {
    size_t offset = 0;
    std::string bytes;
  };
  std::vector<Run> runs;
};

// Returns the patch that turns `before` into `after`. Returns nullopt if a patch is not worthwhile:
// the state is small, or the patch would be more than half as large as the state.
std::optional<StatePatch> MakePatch(std::string_view before, std::string_view after);

// Returns nothing if the patch does not fit `before`.
std::optional<std::string> ApplyPatch(std::string_view before, const StatePatch& patch);

}  // namespace troupe
