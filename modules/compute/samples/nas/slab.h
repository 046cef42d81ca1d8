// Slab: the planes of a periodic cube that one rank holds, on one level of a multigrid.
//
// A slab also has copies of the plane before it and the plane after it. On a coarse level, a rank
// may have no planes of its own, but it still has these two copies.
#pragma once

#include <span>
#include <vector>

#include "../sample.h"

namespace troupe::samples {

class Slab {
 public:
  // The cube has `side` cells in each direction. `side` is a power of 2. All cells begin with 0.
  Slab(const Rank& me, int side) : Slab(Blocks(me, side), side, 1) {}
  // Returns a slab of zeros on the next coarser level. Its plane z lies at this level's plane
  // 2z + 1, and belongs to the same rank.
  Slab Coarser() const { return Slab(finest_, side_ / 2, 2 * spacing_); }

  int side() const { return side_; }
  Block planes() const { return planes_; }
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
  void ExchangePlanes(Rank& me) {
    std::vector<Request> requests;
    for (int other = 0; other < me.size(); ++other) {
      const Block theirs = PlanesOf(other);
      for (int end : {0, 1}) {
        const int i_need = end ? planes_.end : planes_.first - 1;
        const int they_need = Wrap(end ? theirs.end : theirs.first - 1);
        if (theirs.Has(Wrap(i_need)))
          requests.push_back(me.StartReceive(other, Plane(i_need), end));
        if (planes_.Has(they_need)) requests.push_back(me.StartSend(other, Plane(they_need), end));
      }
    }
    for (Request& request : requests) request.Wait();
  }

 private:
  Slab(Blocks finest, int side, int spacing)
      : finest_(finest),
        side_(side),
        spacing_(spacing),
        planes_{finest.mine().first / spacing, finest.mine().end / spacing},
        cells_((planes_.size() + 2) * side * side) {}

  Block PlanesOf(int rank) const {
    return {finest_.Of(rank).first / spacing_, finest_.Of(rank).end / spacing_};
  }
  int Wrap(int coordinate) const { return coordinate & (side_ - 1); }
  int Index(int z, int y, int x) const {
    return ((z - planes_.first + 1) * side_ + Wrap(y)) * side_ + Wrap(x);
  }
  std::span<double> Plane(int z) { return cells().subspan(Index(z, 0, 0), side_ * side_); }

  Blocks finest_;  // The planes of the ranks on the finest level.
  int side_;
  int spacing_;  // In cells of the finest level.
  Block planes_;
  std::vector<double> cells_;
};

}  // namespace troupe::samples
