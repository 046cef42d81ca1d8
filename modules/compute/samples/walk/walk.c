// Each rank takes a random walk, and rank 0 writes the sum of all positions to walk.csv.
#include <mpi.h>
#include <stdio.h>
#include <troupe_checkpoints.h>
#include <unistd.h>

int main(int argc, char** argv) {
  int rank;
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);

  MPIX_Enter_output();  // All files in this directory are part of each checkpoint.
  if (rank == 0) {
    FILE* csv = fopen("walk.csv", "w");
    fprintf(csv, "step,sum\n");
    fclose(csv);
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
    if (rank == 0) {
      FILE* csv = fopen("walk.csv", "a");
      fprintf(csv, "%ld,%ld\n", (long)step, sum);
      fclose(csv);  // No file may be open for writing at a checkpoint.
    }

    int ends_soon;
    MPIX_Should_save(&ends_soon);
    if (++step % 100 == 0 || ends_soon) MPIX_Save(step);
  }
  return MPI_Finalize();
}
