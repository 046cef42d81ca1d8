// Each rank takes a random walk, and rank 0 writes the sum of all positions to walk.csv.
#include <mpi.h>
#include <stdio.h>
#include <unistd.h>

int main(int argc, char** argv) {
  int rank;
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);

  FILE* csv = NULL;
  if (rank == 0) {
    MPIX_Protect_file("walk.csv");
    csv = fopen("walk.csv", "w");
    fprintf(csv, "step,sum\n");
  }

  struct {
    uint64_t random;
    long position;
  } walk = {rank + 1, 0};
  int64_t step = 0;
  MPIX_Protect(0, &walk, sizeof walk);
  MPIX_Restore(&step);  // Changes nothing at the first start.

  while (step < 400) {
    walk.random = walk.random * 6364136223846793005u + 1442695040888963407u;
    walk.position += walk.random >> 63 ? 1 : -1;
    usleep(5000);  // Stands for real work.
    long sum;
    MPI_Reduce(&walk.position, &sum, 1, MPI_LONG, MPI_SUM, 0, MPI_COMM_WORLD);
    if (rank == 0) fprintf(csv, "%ld,%ld\n", (long)step, sum);

    int ends_soon;
    MPIX_Should_save(&ends_soon);
    if (++step % 100 == 0 || ends_soon) MPIX_Save(step);
  }
  if (rank == 0) fclose(csv);
  return MPI_Finalize();
}
