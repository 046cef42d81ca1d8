// A patch is the difference between two encoded states of an actor. The primary sends it instead
// of the new state, so that a small change of a large state takes few bytes (docs/protocol.md
// P3.3).
//
// A patch finds bytes that have stayed at their place, counted from the beginning or
// from the end of the state. It does not find bytes that have moved in another way.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

// Returns the patch that turns `before` into `after`. Returns nullopt if a patch is not worthwhile:
// the state is small, or the patch would be more than half as large as the state.
std::optional<std::string> MakePatch(std::string_view before, std::string_view after);

// Returns false if `patch` is malformed, or cannot be one for a state of this size.
bool PatchFits(size_t before_bytes, std::string_view patch);
std::string ApplyPatch(std::string_view before, std::string_view patch);  // The patch must fit.

}  // namespace troupe
