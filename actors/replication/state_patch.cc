#include "troupe/actors/replication/state_patch.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr size_t kPatchedFrom = 1024;  // Bytes. A smaller state is sent as a whole.
// States are compared in large blocks, which is fast. Large blocks that differ are compared again
// in small blocks, which keeps the patch small.
constexpr size_t kLargeBlock = 4096;
constexpr size_t kSmallBlock = 128;

// Returns how many bytes at the ends of `a` and `b` are equal, in whole small blocks.
size_t EqualAtEnd(std::string_view a, std::string_view b) {
  size_t equal = 0;
  for (const size_t block : {kLargeBlock, kSmallBlock}) {
    while (equal + block <= std::min(a.size(), b.size()) &&
           a.substr(a.size() - equal - block, block) == b.substr(b.size() - equal - block, block)) {
      equal += block;
    }
  }
  return equal;
}

}  // namespace

std::optional<StatePatch> MakePatch(std::string_view before, std::string_view after) {
  if (after.size() < kPatchedFrom) return std::nullopt;
  StatePatch patch;
  patch.back = before.size() == after.size() ? 0 : EqualAtEnd(before, after);
  patch.front = after.size() - patch.back;
  before.remove_suffix(patch.back);  // ApplyPatch() uses each byte of the old state only once.
  const std::string_view front = after.substr(0, patch.front);
  const auto is_unchanged = [&](size_t at, size_t block) {
    const std::string_view part = front.substr(at, block);
    return at < before.size() && before.substr(at, part.size()) == part;
  };
  size_t bytes = 0;
  for (size_t large = 0; large < front.size(); large += kLargeBlock) {
    if (is_unchanged(large, kLargeBlock)) continue;
    for (size_t at = large; at < std::min(large + kLargeBlock, front.size()); at += kSmallBlock) {
      if (is_unchanged(at, kSmallBlock)) continue;
      const auto* last = patch.runs.empty() ? nullptr : &patch.runs.back();
      if (last == nullptr || last->offset + last->bytes.size() != at)
        patch.runs.push_back({at, {}});
      patch.runs.back().bytes += front.substr(at, kSmallBlock);
      bytes += kSmallBlock;
    }
    if (bytes > after.size() / 2) return std::nullopt;
  }
  return patch;
}

std::optional<std::string> ApplyPatch(std::string_view before, const StatePatch& patch) {
  // Reject a patch that would grow the state by more bytes than the patch itself contains.
  // Otherwise a small malicious patch could cause a huge allocation.
  size_t known = before.size();
  for (const auto& run : patch.runs) known += run.bytes.size();
  if (patch.back > before.size() || patch.front > known - patch.back) return std::nullopt;
  std::string out;
  out.reserve(patch.front + patch.back);
  out += before.substr(0, patch.front);
  out.resize(patch.front);
  for (const auto& [offset, bytes] : patch.runs) {
    if (offset > patch.front || bytes.size() > patch.front - offset) return std::nullopt;
    out.replace(offset, bytes.size(), bytes);
  }
  out += before.substr(before.size() - patch.back);
  return out;
}

}  // namespace troupe
