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
  // The new state consists of the first `front` bytes and the last `back` bytes of the old state.
  // If the old state is shorter than `front`, it is filled up with zeros. Then each run replaces a
  // part of the first `front` bytes.
  size_t front = 0;
  size_t back = 0;
  struct Run {
    size_t offset = 0;
    std::string bytes;
  };
  std::vector<Run> runs;
};

// Says whether the receiver of a message knows patches. If it does not, it gets whole states.
enum class Patches : bool { kUnknown, kKnown };

// Returns nothing if the state is small, or if the patch would have more than half of its size.
std::optional<StatePatch> MakePatch(std::string_view before, std::string_view after);

// Returns nothing if the patch does not fit `before`.
std::optional<std::string> ApplyPatch(std::string_view before, const StatePatch& patch);

}  // namespace troupe
