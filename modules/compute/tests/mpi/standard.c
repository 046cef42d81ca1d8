/* standard [STEPS [PAUSE_MS]]: uses much of the MPI standard, and checkpoints if troupe-mpicc builds it.
 *
 * Each step has reductions whose bits depend on the order of their additions, and a one-sided put.
 * Its results go to "ring.bin" by MPI-IO, and to "rows" by stdio. A checkpoint follows every fifth
 * step. The run does not end while the file $HOLD exists. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kCount = 1024 };
static int rank, ranks;

/* The tests have more ranks than cores, and Debian's MPICH never makes way while it waits. */
#ifdef MPICH
unsigned ucp_worker_progress(void* worker) {
  static unsigned (*original)(void*);
  if (!original) *(void**)&original = dlsym(RTLD_NEXT, "ucp_worker_progress");
  const unsigned events = original(worker);
  if (events == 0) usleep(100);
  return events;
}
#endif

static uint64_t Mix(uint64_t hash, const double* numbers, int count) {
  for (int i = 0; i < count; ++i) {
    uint64_t bits;
    memcpy(&bits, &numbers[i], sizeof bits);
    hash = (hash ^ bits) * 0x100000001b3u;
  }
  return hash;
}

static uint64_t Reduce(uint64_t hash, int64_t step) {
  static double mine[kCount], sums[kCount];
  for (int i = 0; i < kCount; ++i) mine[i] = (rank % 2 ? -1.0 : 1.1) / (3 + i + step + 7 * rank);
  const int count = step % 2 ? kCount : 16; /* MPI chooses its algorithm by the size. */
  MPI_Request request;
  MPI_Allreduce(mine, sums, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  hash = Mix(hash, sums, count);
  MPI_Reduce(mine, sums, count, MPI_DOUBLE, MPI_SUM, 0, MPI_COMM_WORLD);
  if (rank == 0) hash = Mix(hash, sums, count);
  MPI_Scan(mine, sums, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  hash = Mix(hash, sums, count);
  MPI_Iallreduce(mine, sums, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD, &request);
  MPI_Wait(&request, MPI_STATUS_IGNORE);
  return Mix(hash, sums, count);
}

static void Write(const uint64_t* hashes, int64_t first, int count) {
  MPI_File file;
  MPI_File_open(MPI_COMM_WORLD, "ring.bin", MPI_MODE_WRONLY | MPI_MODE_CREATE, MPI_INFO_NULL, &file);
  FILE* rows = rank == 0 ? fopen("rows", "a") : NULL;
  for (int i = 0; i < count; ++i) {
    MPI_File_write_at(file, 8 * ((first + i) * ranks + rank), &hashes[i], 1, MPI_UINT64_T,
                      MPI_STATUS_IGNORE);
    if (rows) fprintf(rows, "%ld %016lx\n", (long)(first + i), (unsigned long)hashes[i]);
  }
  if (rows) fclose(rows);
  MPI_File_close(&file);
}

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  const int steps = argc > 1 ? atoi(argv[1]) : 5, pause_ms = argc > 2 ? atoi(argv[2]) : 0;
  uint64_t hash = rank + 1, hashes[5], *got;
  int64_t step = 0;
  MPI_Win window;
  MPI_Win_allocate(4096, 8, MPI_INFO_NULL, MPI_COMM_WORLD, &got, &window);
#ifdef TROUPE_MPI
  MPIX_Enter_output();
  MPIX_Protect(0, &hash, sizeof hash);
  MPIX_Restore(&step);
#endif
  fprintf(stderr, "rank %d of %d begins at step %ld as %d\n", rank, ranks, (long)step, getpid());
  for (int count = 0; step < steps;) {
    hash = Reduce(hash, step);
    MPI_Win_fence(0, window);
    MPI_Put(&hash, 1, MPI_UINT64_T, (rank + 1) % ranks, 0, 1, MPI_UINT64_T, window);
    MPI_Win_fence(0, window);
    hashes[count++] = hash = *got;
    usleep(1000 * pause_ms);
    int soon = 0;
#ifdef TROUPE_MPI
    MPIX_Should_save(&soon);
#endif
    if (++step % 5 != 0 && step < steps && !soon) continue;
    Write(hashes, step - count, count);
    count = 0;
#ifdef TROUPE_MPI
    MPIX_Save(step);
#endif
    if (rank == 0) fprintf(stderr, "step %ld is done\n", (long)step);
  }
  while (getenv("HOLD") && access(getenv("HOLD"), F_OK) == 0) usleep(20000);
  MPI_Win_free(&window);
  return MPI_Finalize();
}
