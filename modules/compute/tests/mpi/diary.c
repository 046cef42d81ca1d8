// Appends each step to the file `steps`, and is killed once. It saves at the top of its loop or, with
// an argument, by mistake after the work of the same step.
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  MPIX_Protect_file("steps");
  FILE* steps = fopen("steps", "a");
  int done = 0;
  int64_t step = 0;
  MPIX_Protect(0, &done, sizeof done);
  for (MPIX_Restore(&step); step < 10; ++step) {
    if (argc == 1) MPIX_Save(step);
    if (step == 5 && atoi(getenv("TROUPE_RESTARTS")) == 0) raise(SIGKILL);
    fprintf(steps, "%d\n", ++done);
    if (argc > 1) MPIX_Save(step);
  }
  return MPI_Finalize();
}
