// The grid `in` begins with in(y, x) = x + y. Each sweep adds the slopes of `in` in both directions
// to the grid `out`, and then adds 1 to `in`. Both slopes are 1, so each sweep adds 2 to `out`.
#include <cmath>

#include "heat.h"
#include "strip.h"

namespace troupe::samples {
namespace {

constexpr int kStencilSide = 256;
constexpr int kStencilRadius = 2;
constexpr int kStencilIterations = 19;  // The kernel makes one more sweep, to warm up.

// Returns the sum of |out| over this rank's cells. Leaves out the cells near the edges of the grid.
double Sweep(Strip& in, Strip& out) {
  const Block inner = {kStencilRadius, kStencilSide - kStencilRadius};
  double sum = 0;
  for (int y : in.rows().items()) {
    if (!inner.Has(y)) continue;
    for (int x : inner.items()) {
      for (int d = 1; d <= kStencilRadius; ++d) {
        const double rise = in(y, x + d) - in(y, x - d) + in(y + d, x) - in(y - d, x);
        out(y, x) += rise / (2 * d * kStencilRadius);
      }
      sum += std::abs(out(y, x));
    }
  }
  for (int y : in.rows().items()) {
    for (int x = 0; x < kStencilSide; ++x) in(y, x) += 1;
  }
  return sum;
}

}  // namespace

void Stencil(Rank& me) {
  Sample sample(me);
  Strip in(me, kStencilSide, kStencilRadius), out = in;
  for (int y : in.rows().items()) {
    for (int x = 0; x < kStencilSide; ++x) in(y, x) = x + y;
  }

  std::vector<double> norms;  // One for each sweep.
  me.Restore(in.cells(), out.cells(), norms);
  while (norms.size() <= kStencilIterations) {
    me.Exchange(me.index() - 1, in.top(), in.above());
    me.Exchange(me.index() + 1, in.bottom(), in.below());
    norms.push_back(Sweep(in, out) / std::pow(kStencilSide - 2 * kStencilRadius, 2));
    me.Save(norms.size(), in.cells(), out.cells(), norms);
    sample.Pause();
  }
  me.Reduce(norms, kSum);

  const double expected = 2.0 * (kStencilIterations + 1);
  sample.Draw(Plot{"The stencil of the Parallel Research Kernels",
                   {"sweep"},
                   {"L1 norm"},
                   {{"expected", {{1, 2}, {kStencilIterations + 1, expected}}},
                    {"computed", NumberedPoints(norms), Series::Style::kCrosses}}});
  sample.Verify("L1 norm", norms.back(), expected, 1e-8);
}

}  // namespace troupe::samples
