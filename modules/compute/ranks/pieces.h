// Pieces: several ranges of bytes, joined into one. It has their number, their sizes, and then the
// bytes. A rank's part of a step has this form, with a piece for each argument of Rank::Save().
#pragma once

#include <cstring>
#include <vector>

#include "troupe/compute/ranks/rank_host.h"

namespace troupe {

// Calls `append` with the joined bytes, range by range.
void JoinPieces(std::span<const ConstBytes> pieces, const auto& append) {
  std::vector<uint64_t> sizes = {pieces.size()};
  for (const ConstBytes piece : pieces) sizes.push_back(piece.size());
  append(std::as_bytes(std::span(sizes)));
  for (const ConstBytes piece : pieces) append(piece);
}

// Throws RankError if the bytes do not come from JoinPieces().
inline std::vector<ConstBytes> SplitPieces(ConstBytes joined) {
  const auto take = [&joined](uint64_t size) {
    if (size > joined.size()) throw RankError("the saved step was not written by Save()");
    joined = joined.subspan(size);
    return ConstBytes(joined.data() - size, size);
  };
  std::vector<uint64_t> sizes;
  while (sizes.empty() || sizes.size() <= sizes[0]) {
    std::memcpy(&sizes.emplace_back(), take(sizeof(uint64_t)).data(), sizeof(uint64_t));
  }
  std::vector<ConstBytes> pieces;
  for (size_t i = 1; i < sizes.size(); ++i) pieces.push_back(take(sizes[i]));
  return pieces;
}

}  // namespace troupe
