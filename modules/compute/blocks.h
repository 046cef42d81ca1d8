// Blocks: divides items, such as the rows of a matrix, among the ranks of a team.
//
//   const troupe::Blocks rows(me, 1000);
//   for (int row : rows.mine().items()) ...
//   me.Gather(my_cells, all_cells, 0, rows.Counts(columns));
//
// Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <ranges>
#include <vector>

#include "troupe/compute/rank.h"

namespace troupe {

// The items from `first` to `end` - 1.
struct Block {
  int size() const { return end - first; }
  bool Has(int item) const { return first <= item && item < end; }
  auto items() const { return std::views::iota(first, end); }

  int first;
  int end;
};

// Each rank gets one block, and the blocks are in the order of the ranks. Their sizes differ by at
// most one, and may be 0.
class Blocks {
 public:
  Blocks(const Rank& me, int items) : me_(me.index()), ranks_(me.size()), items_(items) {}

  Block Of(int rank) const { return {First(rank), First(rank + 1)}; }
  Block mine() const { return Of(me_); }
  // Returns the counts for a collective in which each item has `elements` elements.
  std::vector<size_t> Counts(size_t elements = 1) const {
    std::vector<size_t> counts;
    for (int rank = 0; rank < ranks_; ++rank) counts.push_back(Of(rank).size() * elements);
    return counts;
  }

 private:
  int First(int rank) const { return static_cast<int>(int64_t{items_} * rank / ranks_); }

  int me_, ranks_, items_;
};

}  // namespace troupe
