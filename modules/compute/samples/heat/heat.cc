// Solves the heat equation on a square plate, which begins at 25 degrees. Its top edge is held at
// 100 degrees, and its other edges at 0.
#include <algorithm>
#include <cmath>

#include "strip.h"

constexpr int kSide = 47;  // Cells. So the edges are 48 cells apart.

Strip NewPlate() {
  Strip plate(kSide, 1);
  for (int row : plate.rows().items()) std::fill_n(&plate(row, 0), kSide, 25.0);
  if (my_rank == 0) std::fill_n(&plate(-1, 0), kSide, 100.0);
  return plate;
}

// One step of time: each cell gets the mean of its four neighbours. Returns the largest change.
double Relax(Strip& plate) {
  Strip old = plate;
  double change = 0;
  for (int y : plate.rows().items()) {
    for (int x = 0; x < kSide; ++x) {
      plate(y, x) = (old(y - 1, x) + old(y + 1, x) + old(y, x - 1) + old(y, x + 1)) / 4;
      change = std::max(change, std::abs(plate(y, x) - old(y, x)));
    }
  }
  return change;
}

// Gathers the whole plate at rank 0, which draws and checks it.
void ShowPlate(Sample& sample, Strip& plate) {
  std::vector<double> mine, all(my_rank == 0 ? kSide * kSide : 0);
  for (int y : plate.rows().items()) mine.insert(mine.end(), &plate(y, 0), &plate(y, kSide));
  const Parts parts = Parts::Of(kSide, kSide);
  MPI_Gatherv(mine.data(), mine.size(), MPI_DOUBLE, all.data(), parts.counts.data(),
              parts.offsets.data(), MPI_DOUBLE, 0, MPI_COMM_WORLD);
  if (my_rank != 0) return;
  sample.Draw(HeatMap{"A plate with one hot edge", "degrees", kSide, all});

  // Checks the mean. By symmetry, four such plates, each with a different hot edge, add up to 100
  // degrees in every cell. So the mean of one plate is always 25 degrees.
  sample.Verify("mean", std::reduce(all.begin(), all.end()) / all.size(), 25, 1e-12);
  // Fourier's series gives 54.0529 degrees halfway between the centre and the hot edge.
  sample.Verify("upper middle", all[kSide / 4 * kSide + kSide / 2], 54.0529, 1e-3);
}

void Heat(Sample& sample) {
  Strip plate = NewPlate();  // The rows of this rank.
  for (int step = Restore(plate.cells());; ++step) {
    plate.ExchangeRows();
    double change = Relax(plate);
    MPI_Allreduce(MPI_IN_PLACE, &change, 1, MPI_DOUBLE, MPI_MAX, MPI_COMM_WORLD);
    if (change < 1e-4) break;
    if (step % 100 == 99) {
      Save(step + 1);
      sample.Pause();
    }
  }
  ShowPlate(sample, plate);
}

int main(int argc, char** argv) { return RunSample(argc, argv, Heat); }
