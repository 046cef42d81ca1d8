// Strip: the rows of a square grid that one rank holds.
//
// A margin of `halo` cells lies around the rows. Above and below, the margin holds copies of the
// neighbours' rows. At the edges of the grid, it holds the boundary values.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "../sample.h"

namespace troupe::samples {

class Strip {
 public:
  // The grid has `side` x `side` cells. All cells begin with 0.
  Strip(const Rank& me, int side, int halo)
      : rows_(Blocks(me, side).mine()),
        halo_(halo),
        width_(side + 2 * halo),
        cells_((rows_.size() + 2 * halo) * width_) {
    if (me.size() > side / halo) {
      FailTeam("this grid is enough for " + std::to_string(side / halo) + " ranks, got " +
               std::to_string(me.size()));
    }
  }

  Block rows() const { return rows_; }
  // `row` and `column` count from the corner of the whole grid.
  double& operator()(int row, int column) {
    return cells_[(row - rows_.first + halo_) * width_ + column + halo_];
  }
  std::span<double> cells() { return cells_; }

  // The rows that the neighbours need.
  std::span<double> top() { return RowsFrom(rows_.first); }
  std::span<double> bottom() { return RowsFrom(rows_.end - halo_); }
  // The copies of the neighbours' rows.
  std::span<double> above() { return RowsFrom(rows_.first - halo_); }
  std::span<double> below() { return RowsFrom(rows_.end); }

 private:
  std::span<double> RowsFrom(int row) { return std::span(&(*this)(row, -halo_), halo_ * width_); }

  Block rows_;
  int halo_, width_;
  std::vector<double> cells_;
};

}  // namespace troupe::samples
