// Strip: the rows of a square grid that one rank holds.
//
// A margin of `halo` cells lies around the rows. Above and below, the margin holds copies of the
// neighbours' rows. At the edges of the grid, it holds the boundary values.
#pragma once

#include "../world.h"

class Strip {
 public:
  // The grid has `side` x `side` cells. All cells begin with 0.
  Strip(int side, int halo)
      : rows_(Share::Of(side)),
        halo_(halo),
        width_(side + 2 * halo),
        cells_((rows_.size() + 2 * halo) * width_) {
    if (ranks > side / halo) {
      throw std::runtime_error(
          Format("this grid is enough for %d ranks, got %d", side / halo, ranks));
    }
  }

  Share rows() const { return rows_; }
  // `row` and `column` count from the corner of the whole grid.
  double& operator()(int row, int column) {
    return cells_[(row - rows_.first + halo_) * width_ + column + halo_];
  }
  std::span<double> cells() { return cells_; }

  // Updates the copies of the neighbours' rows. All ranks must call it.
  void ExchangeRows() {
    if (my_rank > 0) Exchange(my_rank - 1, rows_.first, rows_.first - halo_);
    if (my_rank < ranks - 1) Exchange(my_rank + 1, rows_.end - halo_, rows_.end);
  }

 private:
  void Exchange(int with, int sent_row, int received_row) {
    MPI_Sendrecv(&(*this)(sent_row, -halo_), halo_ * width_, MPI_DOUBLE, with, 0,
                 &(*this)(received_row, -halo_), halo_ * width_, MPI_DOUBLE, with, 0,
                 MPI_COMM_WORLD, MPI_STATUS_IGNORE);
  }

  Share rows_;
  int halo_, width_;
  std::vector<double> cells_;
};
