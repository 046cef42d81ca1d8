// The stencil of the Parallel Research Kernels (Van der Wijngaart and Mattson, 2014).
// The grid `in` begins with in(y, x) = x + y. Each sweep adds the slopes of `in` in both directions
// to the grid `out`, and then adds 1 to `in`. Both slopes are 1, so each sweep adds 2 to `out`.
#include <cmath>

#include "strip.h"

constexpr int kSide = 256;
constexpr int kRadius = 2;
constexpr int kIterations = 19;  // The kernel makes one more sweep, to warm up.

// Returns the sum of |out| over this rank's cells. Leaves out the cells near the edges of the grid.
double Sweep(Strip& in, Strip& out) {
  const Share inner = {kRadius, kSide - kRadius};
  double sum = 0;
  for (int y : in.rows().items()) {
    if (!inner.Has(y)) continue;
    for (int x : inner.items()) {
      for (int d = 1; d <= kRadius; ++d) {
        const double rise = in(y, x + d) - in(y, x - d) + in(y + d, x) - in(y - d, x);
        out(y, x) += rise / (2 * d * kRadius);
      }
      sum += std::abs(out(y, x));
    }
  }
  for (int y : in.rows().items()) {
    for (int x = 0; x < kSide; ++x) in(y, x) += 1;
  }
  return sum;
}

void Stencil(Sample& sample) {
  Strip in(kSide, kRadius), out = in;
  for (int y : in.rows().items()) {
    for (int x = 0; x < kSide; ++x) in(y, x) = x + y;
  }

  std::vector<double> norms(kIterations + 1);  // One for each sweep.
  for (int step = Restore(in.cells(), out.cells(), norms); step <= kIterations; ++step) {
    in.ExchangeRows();
    norms[step] = Sweep(in, out) / std::pow(kSide - 2 * kRadius, 2);
    Save(step + 1);
    sample.Pause();
  }
  MPI_Allreduce(MPI_IN_PLACE, norms.data(), norms.size(), MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);

  const double expected = 2.0 * (kIterations + 1);
  sample.Draw(Plot{"The stencil of the Parallel Research Kernels",
                   {"sweep"},
                   {"L1 norm"},
                   {{"expected", {{1, 2}, {kIterations + 1, expected}}},
                    {"computed", NumberedPoints(norms), Series::Style::kCrosses}}});
  sample.Verify("L1 norm", norms.back(), expected, 1e-8);
}

int main(int argc, char** argv) { return RunSample(argc, argv, Stencil); }
