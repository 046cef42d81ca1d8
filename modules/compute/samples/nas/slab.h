// Slab: the planes of a periodic cube that one rank holds, on one level of a multigrid.
//
// A slab also has copies of the plane before it and the plane after it. On a coarse level, a rank
// may have no planes of its own, but it still has these two copies.
#pragma once

#include "../world.h"

class Slab {
 public:
  // The cube has `side` cells in each direction. `side` is a power of 2. All cells begin with 0.
  explicit Slab(int side, int spacing = 1)
      : side_(side),
        spacing_(spacing),
        planes_(PlanesOf(my_rank)),
        cells_((planes_.size() + 2) * side * side) {}
  // Returns a slab of zeros on the next coarser level. Its plane z lies at this level's plane
  // 2z + 1, and belongs to the same rank.
  Slab Coarser() const { return Slab(side_ / 2, 2 * spacing_); }

  int side() const { return side_; }
  Share planes() const { return planes_; }
  std::span<double> cells() { return cells_; }
  // The coordinates count from the corner of the whole cube. `y` and `x` wrap around.
  double& operator()(int z, int y, int x) { return cells_[Index(z, y, x)]; }
  double operator()(int z, int y, int x) const { return cells_[Index(z, y, x)]; }

  // Calls visit(z, y, x) for each cell that belongs to this rank.
  void ForEachCell(auto visit) const {
    for (int z : planes_.items()) {
      for (int y = 0; y < side_; ++y) {
        for (int x = 0; x < side_; ++x) visit(z, y, x);
      }
    }
  }

  // Updates this slab's copies of the plane before it and the plane after it, by fetching them from
  // the ranks that own them. All ranks must call it.
  void ExchangePlanes() {
    std::vector<MPI_Request> requests;
    for (int other = 0; other < ranks; ++other) {
      const Share theirs = PlanesOf(other);
      for (int end : {0, 1}) {
        const int i_need = end ? planes_.end : planes_.first - 1;
        const int they_need = Wrap(end ? theirs.end : theirs.first - 1);
        if (theirs.Has(Wrap(i_need))) {
          MPI_Irecv(Plane(i_need), side_ * side_, MPI_DOUBLE, other, end, MPI_COMM_WORLD,
                    &requests.emplace_back());
        }
        if (planes_.Has(they_need)) {
          MPI_Isend(Plane(they_need), side_ * side_, MPI_DOUBLE, other, end, MPI_COMM_WORLD,
                    &requests.emplace_back());
        }
      }
    }
    MPI_Waitall(requests.size(), requests.data(), MPI_STATUSES_IGNORE);
  }

 private:
  Share PlanesOf(int rank) const {
    const Share finest = Share::Of(side_ * spacing_, rank);
    return {finest.first / spacing_, finest.end / spacing_};
  }
  int Wrap(int coordinate) const { return coordinate & (side_ - 1); }
  int Index(int z, int y, int x) const {
    return ((z - planes_.first + 1) * side_ + Wrap(y)) * side_ + Wrap(x);
  }
  double* Plane(int z) { return &cells_[Index(z, 0, 0)]; }

  int side_;
  int spacing_;  // In cells of the finest level.
  Share planes_;
  std::vector<double> cells_;
};
