// EP turns 2^24 pairs of uniform random numbers into Gaussian ones, and adds them up. The ranks
// need nothing from each other until the end.
#include <array>
#include <cmath>
#include <numbers>

#include "../sample.h"
#include "nas.h"
#include "nas_random.h"

namespace troupe::samples {
namespace {

constexpr uint64_t kEpSteps = 16;
constexpr int kEpPairsPerStep = 1 << 20;
constexpr int kEpBins = 48;
constexpr double kEpBinWidth = 0.25;

struct Tally {
  double sum_x = 0, sum_y = 0;
  uint64_t pairs = 0;
  std::array<uint64_t, kEpBins> histogram = {};  // Of x.
};

Tally AddTallies(Tally a, const Tally& b) {
  a.sum_x += b.sum_x;
  a.sum_y += b.sum_y;
  a.pairs += b.pairs;
  for (int bin = 0; bin < kEpBins; ++bin) a.histogram[bin] += b.histogram[bin];
  return a;
}

// Marsaglia's polar method. It rejects the pairs outside the unit circle.
Tally DrawPairs(uint64_t first, int count) {
  NasRandom random(2 * first, 271828183);
  Tally tally;
  for (int i = 0; i < count; ++i) {
    const double u = 2 * random.Next() - 1;
    const double v = 2 * random.Next() - 1;
    const double square = u * u + v * v;
    if (square > 1) continue;
    const double factor = std::sqrt(-2 * std::log(square) / square);
    tally.sum_x += u * factor;
    tally.sum_y += v * factor;
    ++tally.pairs;
    const int bin = static_cast<int>(u * factor / kEpBinWidth + kEpBins / 2);
    ++tally.histogram[std::clamp(bin, 0, kEpBins - 1)];
  }
  return tally;
}

Plot PlotOfTally(const Tally& tally) {
  Series expected{"normal distribution"}, drawn{"drawn", {}, Series::Style::kCrosses};
  const auto part_below = [](double x) { return std::erfc(-x / std::numbers::sqrt2) / 2; };
  for (int bin = 0; bin < kEpBins; ++bin) {
    if (tally.histogram[bin] == 0) continue;
    const double low = (bin - kEpBins / 2) * kEpBinWidth, high = low + kEpBinWidth;
    expected.points.push_back(
        {(low + high) / 2, tally.pairs * (part_below(high) - part_below(low))});
    drawn.points.push_back({(low + high) / 2, static_cast<double>(tally.histogram[bin])});
  }
  return {"NAS EP: Gaussian random numbers", {"x"}, {"count", Scale::kLog}, {expected, drawn}};
}

}  // namespace

void NasEp(Rank& me) {
  Sample sample(me);
  const Block mine = Blocks(me, kEpPairsPerStep).mine();
  Tally tally;
  for (uint64_t step = me.Restore(tally).value_or(0); step < kEpSteps; ++step) {
    tally = AddTallies(tally, DrawPairs(step * kEpPairsPerStep + mine.first, mine.size()));
    me.Save(step + 1, tally);
    sample.Pause();
  }
  me.Reduce(tally, AddTallies);

  sample.Draw(PlotOfTally(tally));
  sample.Verify("sum of x", tally.sum_x, -3.247834652034740e3, 1e-8);
  sample.Verify("sum of y", tally.sum_y, -6.958407078382297e3, 1e-8);
  sample.Verify("pairs", tally.pairs, 13'176'389);
}

}  // namespace troupe::samples
