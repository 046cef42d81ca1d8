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
#include <vector>

#include "troupe/actors/rows.h"

namespace troupe {

inline constexpr size_t kPatchedStateBytesMin = 256;

// Returns the patch that turns `before` into `after`. Returns nullopt if a patch is not worthwhile:
// a state is small, or the patch would be more than half as large as the state.
std::optional<std::string> MakePatch(std::string_view before, std::string_view after);

// Removes the bytes with which both begin, and then those with which both end.
void TrimEqualEnds(std::string_view& a, std::string_view& b);

// Makes a patch for a caller that knows where the state changes.
class PatchBuilder {
 public:
  explicit PatchBuilder(std::string_view before) : before_(before), after_bytes_(before.size()) {}

  // Replaces `removed`, which lies within the old state. Splices may come in any order, but those
  // that insert at the same place keep theirs.
  void Splice(std::string_view removed, std::string_view added);
  bool empty() const { return splices_.empty(); }
  size_t after_bytes() const { return after_bytes_; }
  std::optional<std::string> Finish();  // Returns nullopt if splices overlap.

 private:
  struct Entry {
    size_t at, removed_bytes;
    size_t added_at, added_bytes;  // In `added_`.
  };
  const std::string_view before_;
  size_t after_bytes_;
  std::vector<Entry> splices_;
  std::string added_;
};

// Returns false if `patch` is malformed, or cannot be one for a state of this size.
bool PatchFits(size_t before_bytes, std::string_view patch);

// For these, the patch must fit.
size_t SizeAfterPatch(std::string_view patch);
std::string ApplyPatch(std::string_view before, std::string_view patch);
// Changes the bytes in place if nobody else holds them, and otherwise replaces them.
void PatchState(std::string_view patch, Row& state);

}  // namespace troupe
