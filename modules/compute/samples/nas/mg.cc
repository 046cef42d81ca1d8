// MG solves the Poisson equation A u = v for twenty point charges in a periodic cube of 32^3 cells,
// with four V-cycles of a multigrid. The ranks exchange planes on each of the five levels.
#include <algorithm>
#include <array>
#include <cmath>

#include "nas.h"
#include "nas_random.h"
#include "slab.h"

namespace troupe::samples {
namespace {

constexpr int kMgSide = 32;
constexpr size_t kMgCycles = 4;

// The weights of a cell, and of the neighbours at its faces, edges and corners.
using Weights = std::array<double, 4>;
constexpr Weights kPoisson = {-8.0 / 3, 0, 1.0 / 6, 1.0 / 12};
constexpr Weights kSmoother = {-3.0 / 8, 1.0 / 32, -1.0 / 64, 0};
constexpr Weights kRestriction = {1.0 / 2, 1.0 / 4, 1.0 / 8, 1.0 / 16};

double Weigh(const Weights& weights, const Slab& slab, int z, int y, int x) {
  double sum = 0;
  for (int dz : {-1, 0, 1}) {
    for (int dy : {-1, 0, 1}) {
      for (int dx : {-1, 0, 1}) {
        sum += weights[dz * dz + dy * dy + dx * dx] * slab(z + dz, y + dy, x + dx);
      }
    }
  }
  return sum;
}

// Returns the tenth largest value of sign * cell among the cells of all ranks.
double TenthLargest(Rank& me, const Slab& slab, double sign) {
  std::vector<double> mine(10, -HUGE_VAL), all(10 * me.size());
  slab.ForEachCell([&](int z, int y, int x) { mine.push_back(sign * slab(z, y, x)); });
  std::ranges::sort(mine, std::greater());
  me.AllGather(std::span(mine).first(10), all);
  std::ranges::sort(all, std::greater());
  return all[9];
}

// Draws a random number for each cell. The ten largest become +1, the ten smallest -1, the rest 0.
Slab NewCharges(Rank& me) {
  Slab v(me, kMgSide);
  NasRandom random(v.planes().first * kMgSide * kMgSide);
  v.ForEachCell([&](int z, int y, int x) { v(z, y, x) = random.Next(); });
  const double high = TenthLargest(me, v, 1);
  const double low = -TenthLargest(me, v, -1);
  v.ForEachCell(
      [&](int z, int y, int x) { v(z, y, x) = (v(z, y, x) >= high) - (v(z, y, x) <= low); });
  return v;
}

// Returns v - A u.
Slab Residual(Rank& me, Slab v, Slab& u) {
  u.ExchangePlanes(me);
  v.ForEachCell([&](int z, int y, int x) { v(z, y, x) -= Weigh(kPoisson, u, z, y, x); });
  return v;
}

Slab Restrict(Rank& me, Slab& fine) {
  fine.ExchangePlanes(me);
  Slab coarse = fine.Coarser();
  coarse.ForEachCell([&](int z, int y, int x) {
    coarse(z, y, x) = Weigh(kRestriction, fine, 2 * z + 1, 2 * y + 1, 2 * x + 1);
  });
  return coarse;
}

// Interpolates the coarse grid and adds the result to the fine grid. A fine cell with an odd
// coordinate lies on a coarse cell, and one with an even coordinate halfway between two.
void AddInterpolated(Rank& me, Slab& coarse, Slab& fine) {
  coarse.ExchangePlanes(me);
  fine.ForEachCell([&](int z, int y, int x) {
    for (int cz : {(z - 1) >> 1, z >> 1}) {
      for (int cy : {(y - 1) >> 1, y >> 1}) {
        for (int cx : {(x - 1) >> 1, x >> 1}) fine(z, y, x) += coarse(cz, cy, cx) / 8;
      }
    }
  });
}

// Improves u by one V-cycle. `residual` is v - A u.
void Cycle(Rank& me, const Slab& v, Slab residual, Slab& u) {
  if (u.side() > 2) {
    const Slab coarse_v = Restrict(me, residual);
    Slab correction = u.Coarser();
    Cycle(me, coarse_v, coarse_v, correction);
    AddInterpolated(me, correction, u);
    residual = Residual(me, v, u);
  }
  residual.ExchangePlanes(me);
  u.ForEachCell([&](int z, int y, int x) { u(z, y, x) += Weigh(kSmoother, residual, z, y, x); });
}

double Norm(Rank& me, const Slab& slab) {
  double sum = 0;
  slab.ForEachCell([&](int z, int y, int x) { sum += slab(z, y, x) * slab(z, y, x); });
  me.AllReduce(sum, kSum);
  return std::sqrt(sum / std::pow(kMgSide, 3));
}

HeatMap MapOfPotential(Rank& me, const Slab& u) {
  std::vector<double> sums(kMgSide * kMgSide);
  u.ForEachCell([&](int z, int y, int x) { sums[y * kMgSide + x] += u(z, y, x); });
  me.Reduce(sums, kSum);
  return {"NAS MG: the potential of twenty charges", "sum along z", kMgSide, sums};
}

}  // namespace

void NasMg(Rank& me) {
  Sample sample(me);
  const Slab v = NewCharges(me);
  Slab u(me, kMgSide);
  for (uint64_t cycle = me.Restore(u.cells()).value_or(0); cycle < kMgCycles; ++cycle) {
    Cycle(me, v, Residual(me, v, u), u);
    me.Save(cycle + 1, u.cells());
    sample.Pause();
  }
  if (sample.wants_picture()) sample.Draw(MapOfPotential(me, u));
  sample.Verify("norm of the residual", Norm(me, Residual(me, v, u)), 0.5307707005734e-4, 1e-8);
}

}  // namespace troupe::samples
