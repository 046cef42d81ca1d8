// A square plate begins at 25 degrees. Its top edge is held at 100 degrees, and its other edges at
// 0.
#include "heat.h"

#include <algorithm>
#include <cmath>

#include "strip.h"

namespace troupe::samples {
namespace {

constexpr int kPlateSide = 47;  // Cells. So the edges are 48 cells apart.

Strip NewPlate(const Rank& me) {
  Strip plate(me, kPlateSide, 1);
  for (int row : plate.rows().items()) std::fill_n(&plate(row, 0), kPlateSide, 25.0);
  if (me.index() == 0) std::ranges::fill(plate.above(), 100.0);
  return plate;
}

// One step of time: each cell gets the mean of its four neighbours. Returns the largest change.
double Relax(Strip& plate) {
  Strip old = plate;
  double change = 0;
  for (int y : plate.rows().items()) {
    for (int x = 0; x < kPlateSide; ++x) {
      plate(y, x) = (old(y - 1, x) + old(y + 1, x) + old(y, x - 1) + old(y, x + 1)) / 4;
      change = std::max(change, std::abs(plate(y, x) - old(y, x)));
    }
  }
  return change;
}

// Gathers the whole plate at rank 0, which draws and checks it.
void ShowPlate(Rank& me, Sample& sample, Strip& plate) {
  std::vector<double> mine, all(me.index() == 0 ? kPlateSide * kPlateSide : 0);
  for (int y : plate.rows().items()) mine.insert(mine.end(), &plate(y, 0), &plate(y, kPlateSide));
  me.Gather(mine, all, 0, Blocks(me, kPlateSide).Counts(kPlateSide));
  if (me.index() != 0) return;
  sample.Draw(HeatMap{"A plate with one hot edge", "degrees", kPlateSide, all});

  // Checks the mean. By symmetry, four such plates, each with a different hot edge, add up to 100
  // degrees in every cell. So the mean of one plate is always 25 degrees.
  double sum = 0;
  for (double cell : all) sum += cell;
  sample.Verify("mean", sum / all.size(), 25, 1e-12);
  // Fourier's series gives 54.0529 degrees halfway between the centre and the hot edge.
  sample.Verify("upper middle", all[kPlateSide / 4 * kPlateSide + kPlateSide / 2], 54.0529, 1e-3);
}

}  // namespace

void Heat(troupe::Rank& me) {
  Sample sample(me);
  Strip plate = NewPlate(me);  // The rows of this rank.
  for (uint64_t step = me.Restore(plate.cells()).value_or(0);; ++step) {
    me.Exchange(me.index() - 1, plate.top(), plate.above());
    me.Exchange(me.index() + 1, plate.bottom(), plate.below());
    double change = Relax(plate);
    me.AllReduce(change, troupe::kMax);
    if (change < 1e-4) break;
    if (step % 100 == 99) {
      me.Save(step + 1, plate.cells());
      sample.Pause();
    }
  }
  ShowPlate(me, sample, plate);
}

}  // namespace troupe::samples
