#include "troupe/actors/replication/state_patch.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "absl/container/inlined_vector.h"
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

// The deleter of a state that PatchState() has made. Unlike others, its string is not const.
struct ResizableState {
  void operator()(const std::string* state) const { delete state; }
};

// Returns true if the pieces copy from ever later places, as they do after most changes.
bool AreInOrder(std::span<const PatchPiece> pieces) {
  size_t source = 0;
  for (const PatchPiece& piece : pieces) {
    if (piece.copied == 0) continue;
    if (piece.from < source) return false;
    source = piece.from + piece.copied;
  }
  return true;
}

// Applies pieces that are in order. `state` has room for the old bytes, and for the new ones. No
// move overwrites what another still needs, because each one goes toward those that are done.
void MovePieces(std::span<const PatchPiece> pieces, char* state) {
  size_t at = 0;
  for (const PatchPiece& piece : pieces) {
    at += piece.added.size();
    if (at < piece.from) std::memmove(state + at, state + piece.from, piece.copied);
    at += piece.copied;
  }
  for (auto piece = pieces.rbegin(); piece != pieces.rend(); ++piece) {
    at -= piece->copied;
    if (at > piece->from) std::memmove(state + at, state + piece->from, piece->copied);
    at -= piece->added.size();
  }
  for (const PatchPiece& piece : pieces) {
    piece.added.copy(state + at, piece.added.size());
    at += piece.added.size() + piece.copied;
  }
}

void AppendPatched(std::string_view before, std::string_view patch, size_t spare_bytes,
                   std::string& out) {
  VarintReader in(patch);
  out.reserve(in.Number() + spare_bytes);
  while (!in.rest().empty()) {
    const PatchPiece piece = TakePatchPiece(in);
    out += piece.added;
    out += before.substr(piece.from, piece.copied);
  }
}

}  // namespace

void TrimEqualEnds(std::string_view& a, std::string_view& b) {
  const size_t head = CountEqual(a.data(), b.data(), std::min(a.size(), b.size()));
  a.remove_prefix(head);
  b.remove_prefix(head);
  const size_t tail =
      CountEqualBefore(a.data() + a.size(), b.data() + b.size(), std::min(a.size(), b.size()));
  a.remove_suffix(tail);
  b.remove_suffix(tail);
}

void PatchBuilder::Splice(std::string_view removed, std::string_view added) {
  if (removed.empty() && added.empty()) return;
  const auto at = static_cast<size_t>(removed.data() - before_.data());
  splices_.push_back({at, removed.size(), added_.size(), added.size()});
  added_ += added;
  after_bytes_ += added.size() - removed.size();
}

std::optional<std::string> PatchBuilder::Finish() {
  std::ranges::stable_sort(
      splices_, {}, [](const Entry& splice) { return std::pair(splice.at, splice.removed_bytes); });
  char size[kVarintBytesMax];
  std::string patch(size, PutVarint(size, after_bytes_));
  std::string added;  // Since the last piece.
  size_t source = 0;
  for (const Entry& splice : splices_) {
    if (splice.at < source) return std::nullopt;
    if (splice.at > source) {
      AppendPiece({added, source, splice.at - source}, patch);
      added.clear();
    }
    added.append(added_, splice.added_at, splice.added_bytes);
    source = splice.at + splice.removed_bytes;
  }
  AppendPiece({added, source, before_.size() - source}, patch);
  return patch;
}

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

size_t SizeAfterPatch(std::string_view patch) { return VarintReader(patch).Number(); }

std::string ApplyPatch(std::string_view before, std::string_view patch) {
  std::string out;
  AppendPatched(before, patch, 0, out);
  return out;
}

[[gnu::noinline]] void PatchState(std::string_view patch, Row& state) {
  constexpr size_t kResizableBytesMin = 16 << 10;  // Copying less costs little.
  VarintReader in(patch);
  const size_t size = in.Number();
  const size_t spare_bytes = size / 16;
  const bool has_room = size == state->size() ||
                        (std::get_deleter<ResizableState>(state) != nullptr &&
                         size <= state->capacity() && state->capacity() <= size + 2 * spare_bytes);
  // A short string has its bytes inside the constant string object.
  if (has_room && state.use_count() == 1 && size > std::string().capacity()) {
    absl::InlinedVector<PatchPiece, 8> pieces;
    while (!in.rest().empty()) pieces.push_back(TakePatchPiece(in));
    if (AreInOrder(pieces)) {
      auto& bytes = const_cast<std::string&>(*state);
      if (size > bytes.size()) bytes.resize(size);
      MovePieces(pieces, bytes.data());
      if (size < bytes.size()) bytes.resize(size);
      return;
    }
  }
  if (size == state->size() || size < kResizableBytesMin) {
    state = std::make_shared<std::string>(ApplyPatch(*state, patch));
    return;
  }
  auto resizable = std::make_unique<std::string>();
  AppendPatched(*state, patch, spare_bytes, *resizable);
  state = Row(resizable.release(), ResizableState());
}

}  // namespace troupe
