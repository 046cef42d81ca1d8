#include "troupe/actors/replication/state_patch.h"

#include <algorithm>
#include <vector>

#include "troupe/actors/calls/limits.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

constexpr size_t kPatchedFrom = 1024;  // Bytes. A smaller state is sent as a whole.
// States are compared in large blocks, which is fast. Large blocks that differ are compared again
// in small blocks, which keeps the patch small.
constexpr size_t kLargeBlock = 4096;
constexpr size_t kSmallBlock = 128;

// A patch is this head and any number of runs. The new state is the first `front` bytes of the old
// one, padded with zeros and overwritten by the runs, and then its last `back` bytes.
struct PatchHead {
  uint32_t front;
  uint32_t back;
};
struct PatchRun {  // Its bytes follow.
  uint32_t offset;
  uint32_t size;
};

bool TakeRun(std::string_view& patch, PatchRun& run, std::string_view& bytes) {
  return TakeFlat(patch, run) && TakeBytes(patch, run.size, bytes);
}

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

std::optional<std::string> MakePatch(std::string_view before, std::string_view after) {
  if (after.size() < kPatchedFrom) return std::nullopt;
  PatchHead head;
  head.back = before.size() == after.size() ? 0 : EqualAtEnd(before, after);
  head.front = after.size() - head.back;
  before.remove_suffix(head.back);  // ApplyPatch() uses each byte of the old state only once.
  const std::string_view front = after.substr(0, head.front);
  const auto is_unchanged = [&](size_t at, size_t block) {
    const std::string_view part = front.substr(at, block);
    return at < before.size() && before.substr(at, part.size()) == part;
  };
  std::vector<PatchRun> runs;
  size_t bytes = 0;
  for (size_t large = 0; large < front.size(); large += kLargeBlock) {
    if (is_unchanged(large, kLargeBlock)) continue;
    for (size_t at = large; at < std::min(large + kLargeBlock, front.size()); at += kSmallBlock) {
      if (is_unchanged(at, kSmallBlock)) continue;
      if (runs.empty() || runs.back().offset + runs.back().size != at)
        runs.push_back({static_cast<uint32_t>(at), 0});
      runs.back().size += front.substr(at, kSmallBlock).size();
      bytes += kSmallBlock;
    }
    if (bytes > after.size() / 2) return std::nullopt;
  }
  std::string patch;
  AppendFlat(head, patch);
  for (const PatchRun& run : runs) {
    AppendFlat(run, patch);
    patch += front.substr(run.offset, run.size);
  }
  return patch;
}

bool PatchFits(size_t before_bytes, std::string_view patch) {
  PatchHead head;
  if (!TakeFlat(patch, head) || head.back > before_bytes) return false;
  // The state grows by at most the bytes of the runs, so a small patch cannot take much memory.
  size_t known = before_bytes;
  for (std::string_view bytes; !patch.empty(); known += bytes.size()) {
    PatchRun run;
    if (!TakeRun(patch, run, bytes) || run.offset + bytes.size() > head.front) return false;
  }
  return size_t{head.front} + head.back <= std::min(known, kStateBytesMax);
}

std::string ApplyPatch(std::string_view before, std::string_view patch) {
  PatchHead head{};
  TakeFlat(patch, head);
  std::string out;
  out.reserve(head.front + head.back);
  out += before.substr(0, head.front);
  out.resize(head.front);
  std::string_view bytes;
  for (PatchRun run; TakeRun(patch, run, bytes);) out.replace(run.offset, run.size, bytes);
  out += before.substr(before.size() - head.back);
  return out;
}

}  // namespace troupe
