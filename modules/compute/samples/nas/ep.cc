// EP turns 2^24 pairs of uniform random numbers into Gaussian ones, and adds them up. The ranks
// need nothing from each other until the end.
#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>

#include "../world.h"
#include "nas_random.h"

constexpr int kSteps = 16;
constexpr int kPairsPerStep = 1 << 20;
constexpr int kBins = 48;
constexpr double kBinWidth = 0.25;

struct Tally {  // Only doubles, so that MPI can add it up like an array.
  double sum_x = 0, sum_y = 0, pairs = 0;
  std::array<double, kBins> histogram = {};  // Of x.
};

// Marsaglia's polar method. It rejects the pairs outside the unit circle.
void DrawPairs(uint64_t first, int count, Tally& tally) {
  NasRandom random(2 * first, 271828183);
  for (int i = 0; i < count; ++i) {
    const double u = 2 * random.Next() - 1;
    const double v = 2 * random.Next() - 1;
    const double square = u * u + v * v;
    if (square > 1) continue;
    const double factor = std::sqrt(-2 * std::log(square) / square);
    tally.sum_x += u * factor;
    tally.sum_y += v * factor;
    ++tally.pairs;
    const int bin = static_cast<int>(u * factor / kBinWidth + kBins / 2);
    ++tally.histogram[std::clamp(bin, 0, kBins - 1)];
  }
}

Plot PlotOfTally(const Tally& tally) {
  Series expected{"normal distribution"}, drawn{"drawn", {}, Series::Style::kCrosses};
  const auto part_below = [](double x) { return std::erfc(-x / std::numbers::sqrt2) / 2; };
  for (int bin = 0; bin < kBins; ++bin) {
    if (tally.histogram[bin] == 0) continue;
    const double low = (bin - kBins / 2) * kBinWidth, high = low + kBinWidth;
    expected.points.push_back(
        {(low + high) / 2, tally.pairs * (part_below(high) - part_below(low))});
    drawn.points.push_back({(low + high) / 2, tally.histogram[bin]});
  }
  return {"NAS EP: Gaussian random numbers", {"x"}, {"count", Scale::kLog}, {expected, drawn}};
}

void NasEp(Sample& sample) {
  const Share mine = Share::Of(kPairsPerStep);
  Tally tally;
  for (int step = Restore(std::span(&tally, 1)); step < kSteps; ++step) {
    DrawPairs(step * kPairsPerStep + mine.first, mine.size(), tally);
    Save(step + 1);
    sample.Pause();
  }
  MPI_Allreduce(MPI_IN_PLACE, &tally, sizeof tally / sizeof(double), MPI_DOUBLE, MPI_SUM,
                MPI_COMM_WORLD);

  sample.Draw(PlotOfTally(tally));
  sample.Verify("sum of x", tally.sum_x, -3.247834652034740e3, 1e-8);
  sample.Verify("sum of y", tally.sum_y, -6.958407078382297e3, 1e-8);
  sample.Verify("pairs", tally.pairs, 13'176'389);
}

int main(int argc, char** argv) { return RunSample(argc, argv, NasEp); }
