// Adds numbers in steps. Rank 1 is killed once on the way.
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static void Compute(int64_t step, int* sum) {
  int rank;
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  if (rank == 1 && step == 50 && atoi(getenv("TROUPE_RESTARTS")) == 0) raise(SIGKILL);
  MPI_Allreduce(MPI_IN_PLACE, &rank, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  *sum += rank;
}

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  size_t restored = 0;
  MPIX_Saved_size(0, &restored);
  int sum = 0;
  int64_t step = 0;
  MPIX_Protect(0, &sum, sizeof sum);
  MPIX_Restore(&step);  // Changes nothing at the first start.
  while (step < 100) {
    Compute(step, &sum);
    if (++step % 10 == 0) MPIX_Save(step);
  }
  printf("%d, restored %zu bytes\n", sum, restored);
  return MPI_Finalize();
}
