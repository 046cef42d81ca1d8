/* Checkpoints for MPI programs that `troupe run` starts. A preview: it may change within 1.x.
 *
 * The library links no MPI. The functions that all ranks call together are inline, and pass it a
 * sum over MPI_COMM_WORLD that is compiled against your mpi.h. Call them between MPI_Init() and
 * MPI_Finalize(), from one thread. An error ends the run with a message, so they all return 0.
 * Under another launcher, they save nothing, and the output directory is the working directory.
 *
 * See modules/compute/docs/mpi.md. */
#ifndef TROUPE_CHECKPOINTS_H
#define TROUPE_CHECKPOINTS_H

#include <mpi.h>
#include <stddef.h>
#include <stdint.h>

#define TROUPE_MPI 1

#ifdef __cplusplus
extern "C" {
#endif

/* Adds memory to each checkpoint, or replaces the memory with this id. */
int MPIX_Protect(int id, void* memory, size_t bytes);
/* Sets `bytes` to what the saved step has for this id. Without a saved step, changes nothing. */
int MPIX_Saved_size(int id, size_t* bytes);

/* Returns the absolute path of the directory for output files, which is part of each checkpoint.
 * It differs after a restart. No file there may be open for writing at a save or a restore. */
const char* MPIX_Output_directory(void);
/* Makes that directory the working directory. */
int MPIX_Enter_output(void);

/* For bindings to other languages. `sum` returns the sum of its argument over all ranks. */
int MPIX_Restore_with(int (*sum)(int), int64_t* step);
int MPIX_Save_with(int (*sum)(int), int64_t step);
int MPIX_Should_save_with(int (*sum)(int), int* flag);
/* For state whose bytes differ although its meaning is the same. If the first returns 1, the second
 * may give other bytes for --rehearse to compare at the next save. */
int MPIX_Is_rehearsing(void);
int MPIX_Compare_instead(int id, const void* bytes, size_t size);

static __inline__ int MPIX_Sum_over_world(int mine) {
  int sum = 0;
  if (MPI_Allreduce(&mine, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD) != MPI_SUCCESS) {
    MPI_Abort(MPI_COMM_WORLD, 1);
  }
  return sum;
}

/* Fills the protected memory, the output directory and `step` from the last saved step. At the
 * first start, changes nothing. */
static __inline__ int MPIX_Restore(int64_t* step) {
  return MPIX_Restore_with(MPIX_Sum_over_world, step);
}
/* Saves the protected memory and the output directory. Pass the number of the next step. No message
 * may be in flight. */
static __inline__ int MPIX_Save(int64_t step) { return MPIX_Save_with(MPIX_Sum_over_world, step); }
/* Sets `flag` at all ranks if a machine or the whole run will end soon. Save a step then. */
static __inline__ int MPIX_Should_save(int* flag) {
  return MPIX_Should_save_with(MPIX_Sum_over_world, flag);
}

/* Ends the run with the same advice. */
int MPIX_Protect_file(const char* path) __attribute__((deprecated(
    "single files are no longer named: call MPIX_Enter_output() once, and close the files before "
    "MPIX_Save() and MPIX_Restore()")));

#ifdef __cplusplus
}
#endif
#endif
