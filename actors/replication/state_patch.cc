#include "troupe/actors/replication/state_patch.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/varint.h"

namespace troupe {
namespace {

// A patch is the size of the new state, and then any number of pieces, which together are that
// state. A piece has the three numbers of PatchPiece, as varints, and then its new bytes.
struct PatchPiece {
  std::string_view added;  // New bytes.
  uint64_t from = 0;       // After them, `copied` bytes of the old state follow, from this offset.
  uint64_t copied = 0;
};

void AppendPiece(const PatchPiece& piece, std::string& patch) {
  char head[3 * kVarintBytesMax];
  patch.append(head, PutVarints(head, piece.added.size(), piece.from, piece.copied) - head);
  patch += piece.added;
}

PatchPiece TakePatchPiece(VarintReader& patch) {
  const uint64_t added = patch.Number(), from = patch.Number(), copied = patch.Number();
  return {patch.Bytes(added), from, copied};
}

constexpr size_t kMatchBytes = 16;  // Fewer equal bytes are not worth a piece.

// Finds bytes that have moved within a few KiB of the old state, by the hashes of its blocks.
class BlockIndex {
 public:
  explicit BlockIndex(std::string_view before) : before_(before) {}

  // Returns an offset near `place` at which the old state may have the kMatchBytes at `bytes`.
  size_t Guess(size_t place, const char* bytes) {
    if (const size_t begin = place - place % (kWindowBytes / 2); begin != begin_) Fill(begin);
    return begin_ + offsets_[SlotOf(bytes)];
  }

 private:
  static constexpr size_t kWindowBytes = 8 << 10;  // So it has all of a StateMap's page.
  static constexpr int kSlotBits = 10;

  static size_t SlotOf(const char* bytes) {
    uint64_t words[2];
    std::memcpy(words, bytes, sizeof words);
    return (words[0] + (words[1] >> 1)) * 0x9E3779B97F4A7C15 >> (64 - kSlotBits);
  }
  void Fill(size_t begin) {
    begin_ = begin;
    offsets_.fill(0);
    const std::string_view window = before_.substr(begin, kWindowBytes);
    for (size_t at = 0; at + kMatchBytes <= window.size(); at += kMatchBytes)
      offsets_[SlotOf(&window[at])] = static_cast<uint16_t>(at);
  }

  const std::string_view before_;
  size_t begin_ = SIZE_MAX;  // Of the window. It is filled only when somebody asks.
  std::array<uint16_t, 1 << kSlotBits> offsets_;
};

// Returns how many bytes are equal from `a` and `b` on, but at most `most`.
size_t CountEqual(const char* a, const char* b, size_t most) {
  size_t equal = 0;
  const auto skip = [&](size_t block) {
    while (equal + block <= most && std::memcmp(a + equal, b + equal, block) == 0) equal += block;
  };
  skip(4096);
  skip(256);
  skip(8);
  skip(1);
  return equal;
}

// The same for the bytes before `a` and `b`.
size_t CountEqualBefore(const char* a, const char* b, size_t most) {
  size_t equal = 0;
  const auto skip = [&](size_t block) {
    while (equal + block <= most && std::memcmp(a - equal - block, b - equal - block, block) == 0)
      equal += block;
  };
  skip(8);
  skip(1);
  return equal;
}

}  // namespace

std::optional<std::string> MakePatch(std::string_view before, std::string_view after) {
  constexpr size_t kShortChangeBytes = 32;
  if (std::min(before.size(), after.size()) < kPatchedStateBytesMin) return std::nullopt;
  const size_t patch_bytes_max = after.size() / 2;
  std::string patch;
  patch.reserve(kPatchedStateBytesMin);
  char size[kVarintBytesMax];
  patch.append(size, PutVarint(size, after.size()) - size);

  BlockIndex index(before);
  size_t done = 0;                  // The patch has the new state up to here.
  size_t source = 0;                // Where its last copy ends in the old state.
  size_t may_copy = before.size();  // See PatchFits().
  for (size_t at = 0; at + kMatchBytes <= after.size() && may_copy >= kMatchBytes;) {
    const size_t changed = at - done;
    if (patch.size() + changed > patch_bytes_max) return std::nullopt;
    // The bytes may have stayed in their place, counted from the last copy or from the end.
    // Otherwise the index may know them. Most changes are short, and never need the index.
    size_t from = 0;
    const auto is_at = [&](size_t offset) {
      from = offset;
      return from <= before.size() - kMatchBytes &&
             std::memcmp(&before[from], &after[at], kMatchBytes) == 0;
    };
    const bool is_short = changed < kShortChangeBytes;
    if (!is_at(source + changed) && !is_at(before.size() - (after.size() - at)) &&
        (is_short || !is_at(index.Guess(source, &after[at])))) {
      // The steps grow, so that a wholly new state is given up soon. They are odd, so that they
      // meet the blocks of the index.
      at += is_short ? 8 : (changed / kShortChangeBytes) | 1;
      continue;
    }
    const size_t back = CountEqualBefore(&before[from], &after[at], std::min(from, changed));
    from -= back;
    at -= back;
    const size_t copied = CountEqual(&before[from], &after[at],
                                     std::min({before.size() - from, after.size() - at, may_copy}));
    AppendPiece({after.substr(done, at - done), from, copied}, patch);
    done = at += copied;
    source = from + copied;
    may_copy -= copied;
  }
  if (patch.size() + after.size() - done > patch_bytes_max) return std::nullopt;
  if (done < after.size()) AppendPiece({after.substr(done)}, patch);
  return patch;
}

bool PatchFits(size_t before_bytes, std::string_view patch) {
  VarintReader in(patch);
  const uint64_t after_bytes = in.Number();
  // All pieces together copy no more bytes than the old state has. So the state grows only by the
  // new bytes, and a small patch cannot take much memory.
  size_t added = 0, copied = 0;
  while (!in.rest().empty()) {
    const PatchPiece piece = TakePatchPiece(in);
    if (piece.from > before_bytes || piece.copied > before_bytes - std::max(piece.from, copied))
      return false;
    added += piece.added.size();
    copied += piece.copied;
  }
  return in.ok() && added + copied == after_bytes && after_bytes <= kStateBytesMax;
}

std::string ApplyPatch(std::string_view before, std::string_view patch) {
  VarintReader in(patch);
  std::string out;
  out.reserve(in.Number());
  while (!in.rest().empty()) {
    const PatchPiece piece = TakePatchPiece(in);
    out += piece.added;
    out += before.substr(piece.from, piece.copied);
  }
  return out;
}

}  // namespace troupe
