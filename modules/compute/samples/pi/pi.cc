// The smallest parallel program: `troupe run -n 4 troupe-pi` computes pi with four ranks.
#include <mpi.h>

#include "absl/strings/str_format.h"
#include "troupe/compute/program.h"

// Integrates 4 / (1 + x * x) from 0 to 1. Each rank adds up its share of the strips.
void Pi(troupe::Rank& me) {
  constexpr uint64_t kSteps = 100, kStrips = 20'000'000;  // Strips in each step.
  double sum = 0;
  for (uint64_t step = me.Restore(sum).value_or(0); step < kSteps; ++step) {
    for (uint64_t strip = me.index(); strip < kStrips; strip += me.size()) {
      const double x = (static_cast<double>(step * kStrips + strip) + 0.5) / (kSteps * kStrips);
      sum += 4 / (1 + x * x) / (kSteps * kStrips);
    }
    me.Save(step + 1, sum);
  }
  MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  if (me.index() == 0) me.SetResult(absl::StrFormat("%.15f", sum));
}

int main(int argc, char** argv) { return troupe::Program().Team("pi", Pi).Run(argc, argv); }
