// MG solves the Poisson equation A u = v for twenty point charges in a periodic cube of 32^3 cells,
// with four V-cycles of a multigrid. The ranks exchange planes on each of the five levels.
#include <algorithm>
#include <array>
#include <cmath>

#include "nas_random.h"
#include "slab.h"

constexpr int kSide = 32;
constexpr int kCycles = 4;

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
double TenthLargest(const Slab& slab, double sign) {
  std::vector<double> mine(10, -HUGE_VAL), all(10 * ranks);
  slab.ForEachCell([&](int z, int y, int x) { mine.push_back(sign * slab(z, y, x)); });
  std::ranges::sort(mine, std::greater());
  MPI_Allgather(mine.data(), 10, MPI_DOUBLE, all.data(), 10, MPI_DOUBLE, MPI_COMM_WORLD);
  std::ranges::sort(all, std::greater());
  return all[9];
}

// Draws a random number for each cell. The ten largest become +1, the ten smallest -1, the rest 0.
Slab NewCharges() {
  Slab v(kSide);
  NasRandom random(v.planes().first * kSide * kSide);
  v.ForEachCell([&](int z, int y, int x) { v(z, y, x) = random.Next(); });
  const double high = TenthLargest(v, 1);
  const double low = -TenthLargest(v, -1);
  v.ForEachCell(
      [&](int z, int y, int x) { v(z, y, x) = (v(z, y, x) >= high) - (v(z, y, x) <= low); });
  return v;
}

// Returns v - A u.
Slab Residual(Slab v, Slab& u) {
  u.ExchangePlanes();
  v.ForEachCell([&](int z, int y, int x) { v(z, y, x) -= Weigh(kPoisson, u, z, y, x); });
  return v;
}

Slab Restrict(Slab& fine) {
  fine.ExchangePlanes();
  Slab coarse = fine.Coarser();
  coarse.ForEachCell([&](int z, int y, int x) {
    coarse(z, y, x) = Weigh(kRestriction, fine, 2 * z + 1, 2 * y + 1, 2 * x + 1);
  });
  return coarse;
}

// Interpolates the coarse grid and adds the result to the fine grid. A fine cell with an odd
// coordinate lies on a coarse cell, and one with an even coordinate halfway between two.
void AddInterpolated(Slab& coarse, Slab& fine) {
  coarse.ExchangePlanes();
  fine.ForEachCell([&](int z, int y, int x) {
    for (int cz : {(z - 1) >> 1, z >> 1}) {
      for (int cy : {(y - 1) >> 1, y >> 1}) {
        for (int cx : {(x - 1) >> 1, x >> 1}) fine(z, y, x) += coarse(cz, cy, cx) / 8;
      }
    }
  });
}

// Improves u by one V-cycle. `residual` is v - A u.
void Cycle(const Slab& v, Slab residual, Slab& u) {
  if (u.side() > 2) {
    const Slab coarse_v = Restrict(residual);
    Slab correction = u.Coarser();
    Cycle(coarse_v, coarse_v, correction);
    AddInterpolated(correction, u);
    residual = Residual(v, u);
  }
  residual.ExchangePlanes();
  u.ForEachCell([&](int z, int y, int x) { u(z, y, x) += Weigh(kSmoother, residual, z, y, x); });
}

double Norm(const Slab& slab) {
  double sum = 0;
  slab.ForEachCell([&](int z, int y, int x) { sum += slab(z, y, x) * slab(z, y, x); });
  MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  return std::sqrt(sum / std::pow(kSide, 3));
}

HeatMap MapOfPotential(const Slab& u) {
  std::vector<double> sums(kSide * kSide);
  u.ForEachCell([&](int z, int y, int x) { sums[y * kSide + x] += u(z, y, x); });
  MPI_Allreduce(MPI_IN_PLACE, sums.data(), sums.size(), MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  return {"NAS MG: the potential of twenty charges", "sum along z", kSide, sums};
}

void NasMg(Sample& sample) {
  const Slab v = NewCharges();
  Slab u(kSide);
  for (int cycle = Restore(u.cells()); cycle < kCycles; ++cycle) {
    Cycle(v, Residual(v, u), u);
    Save(cycle + 1);
    sample.Pause();
  }
  sample.Draw(MapOfPotential(u));
  sample.Verify("norm of the residual", Norm(Residual(v, u)), 0.5307707005734e-4, 1e-8);
}

int main(int argc, char** argv) { return RunSample(argc, argv, NasMg); }
