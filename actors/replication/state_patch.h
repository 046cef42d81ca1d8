// A patch is the difference between two encoded states of an actor. The primary sends it instead
// of the new state, so that a small change of a large state takes few bytes (docs/protocol.md
// P3.3).
//
// A patch copies the bytes that have stayed at their place, counted from the previous change or
// from the end of the state, and most longer runs that have moved by up to 4 KiB. So a change to a
// page of a StateMap costs the changed entries and their offsets, and not the whole page.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

inline constexpr size_t kPatchedStateBytesMin = 256;

// Returns the patch that turns `before` into `after`. Returns nullopt if a patch is not worthwhile:
// a state is small, or the patch would be more than half as large as the state.
std::optional<std::string> MakePatch(std::string_view before, std::string_view after);

// Returns false if `patch` is malformed, or cannot be one for a state of this size.
bool PatchFits(size_t before_bytes, std::string_view patch);
std::string ApplyPatch(std::string_view before, std::string_view patch);  // The patch must fit.

}  // namespace troupe
