// StorageQuotas: by how many bytes the calls of each payer have grown the actors of one node. A
// *payer* is a public user, a group of anonymous users, or a client with a storage quota
// (docs/protocol.md P3.26).
//
// Thread-safe. Its size is fixed: payers share counters, and the lower of a payer's two counts.
// Source: Cormode & Muthukrishnan, "The Count-Min Sketch and its Applications", 2005.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

namespace troupe {

class StorageQuotas {
 public:
  // `payer` is a hash. Nobody saves up by shrinking actors.
  void Charge(uint64_t payer, int64_t bytes) {
    for (const size_t index : IndexesOf(payer)) {
      if ((counts_[index] += bytes) < 0) counts_[index] = 0;
    }
  }
  int64_t BytesOf(uint64_t payer) const {
    const auto [first, second] = IndexesOf(payer);
    return std::min<int64_t>(counts_[first], counts_[second]);
  }
  void Halve() {
    for (auto& count : counts_) count -= count / 2;
  }

 private:
  static constexpr size_t kWidth = 2048;  // Modest payers fill a counter to 1/32 of a quota.
  static std::array<size_t, 2> IndexesOf(uint64_t payer) {
    return {payer % kWidth, kWidth + (payer >> 32) % kWidth};
  }

  std::array<std::atomic<int64_t>, 2 * kWidth> counts_ = {};
};

}  // namespace troupe
