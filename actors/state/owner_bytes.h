// OwnerBytes: estimates how many bytes each owner has stored, in a table of a fixed size.
//
// Owners share counters. Each owner has two, and the lower one is the better estimate. The mean of
// all counters is then subtracted, because that is about what the other owners have added to it. So
// a million small owners do not make a new one look large.
//
// Thread-safe. Sources: Cormode & Muthukrishnan, "The Count-Min Sketch and its Applications", 2005;
// Deng & Rafiei, "New Estimation Algorithms for Streaming Data", 2007.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace troupe {

class OwnerBytes {
 public:
  // `owner` is a hash, and `bytes` may be negative. A count stops at zero, so that nobody gains
  // credit by deleting what others have stored.
  void Add(uint64_t owner, int64_t bytes);
  int64_t Of(uint64_t owner) const;
  int64_t total() const { return total_; }
  void Halve();

  // The bytes are a version, followed by the counters. Load() adds them to the present counts, and
  // ignores bytes that it does not understand.
  std::vector<std::byte> Save() const;
  void Load(std::span<const std::byte> saved);

 private:
  static constexpr size_t kWidth = 2048;

  void AddAt(size_t index, int64_t bytes);

  std::array<std::atomic<int64_t>, 2 * kWidth> counts_ = {};  // Two rows.
  std::atomic<int64_t> total_ = 0;                            // Of the first row.
};

}  // namespace troupe
