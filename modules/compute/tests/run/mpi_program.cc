// The MPI program that mpi_test.sh and slurm_test.sh start with `troupe run`.
//
// It does 200 steps, saves every tenth, and prints a number that depends on each of them and on its
// standard input. After step 50 it prints "holds at PID", and waits while the file "hold" exists.
// Then rank 1 does what the argument says: crash, crash-once, vanish-once, exit or abort. With
// "return", rank 1 ends with 5, and with "late-SIGNAL" by that signal, both after MPI_Finalize().
#include <sys/stat.h>
#include <troupe_checkpoints.h>
#include <unistd.h>

#include <cmath>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

[[gnu::noinline]] void Misbehave(std::string_view how) {
  if (how == "crash" || (how == "crash-once" && ::mkdir("crashed", 0700) == 0)) std::raise(SIGSEGV);
  if (how == "vanish-once" && ::mkdir("vanished", 0700) == 0) std::raise(SIGKILL);
  if (how == "exit") std::exit(3);
  if (how == "abort") MPI_Abort(MPI_COMM_WORLD, 4);
}

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  const std::string_view how = argc > 1 ? argv[1] : "";
  int rank = 0;
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  uint32_t input = 0;
  for (int byte; (byte = std::getchar()) != EOF;) input = input * 31 + static_cast<uint32_t>(byte);
  double sum = 0;
  int64_t step = 0;
  MPIX_Protect(0, &sum, sizeof sum);
  MPIX_Restore(&step);
  std::fprintf(stderr, "rank %d begins at step %d\n", rank, static_cast<int>(step));
  while (++step <= 200) {
    if (step == 51) {
      std::fprintf(stderr, "rank %d holds at %d\n", rank, ::getpid());
      while (::access("hold", F_OK) == 0) ::usleep(20'000);
      if (rank == 1) Misbehave(how);
    }
    double part = std::sin(sum + rank + input) + 1;
    MPI_Allreduce(MPI_IN_PLACE, &part, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    sum += part;
    if (step % 10 == 0) MPIX_Save(step);
  }
  if (rank == 0) std::printf("%a\n", sum);
  MPI_Finalize();
  if (rank == 1 && how.starts_with("late-")) std::raise(std::atoi(&how[5]));
  return rank == 1 && how == "return" ? 5 : 0;
}
