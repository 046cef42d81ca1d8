// mpi_loops STEPS: the MPI program of mpi_bench.py. Each step relaxes a strip of cells, exchanges
// its edges, and reduces a sum. If troupe-mpicxx builds it, it saves every 2000 steps. Rank 0
// prints the time, by the clock that all processes share, after the first step and after the last.
#include <mpi.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <vector>

namespace {

void Say(int rank, const char* what) {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  if (rank != 0) return;
  std::printf("%s %.6f %d %d\n", what, std::chrono::duration<double>(now).count(), ::getpid(),
              ::getppid());
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  int rank = 0, ranks = 0;
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  std::vector<double> cells(1 << 16, rank + 1.0);
  int64_t step = 0;
#ifdef TROUPE_MPI
  MPIX_Protect(0, cells.data(), cells.size() * sizeof(double));
  MPIX_Restore(&step);
#endif
  for (const int64_t first = step; step < std::atol(argv[1]);) {
    MPI_Sendrecv(&cells.back(), 1, MPI_DOUBLE, (rank + 1) % ranks, 0, cells.data(), 1, MPI_DOUBLE,
                 (rank + ranks - 1) % ranks, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    double sum = 0;
    for (size_t i = 1; i < cells.size(); ++i) sum += cells[i] = (cells[i - 1] + cells[i]) / 2;
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    if (step++ == first) Say(rank, "begun");
#ifdef TROUPE_MPI
    int soon = 0;
    MPIX_Should_save(&soon);
    if (step % 2000 == 0 || soon) MPIX_Save(step);
#endif
  }
  Say(rank, "ended");
  return MPI_Finalize();
}
