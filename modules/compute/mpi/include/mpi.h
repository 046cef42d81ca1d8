/* Adds troupe's calls for checkpoints to the mpi.h of your MPI. troupe-mpicc puts this file first
 * in the search path, so that a program can test for them with #ifdef TROUPE_MPI. */
#pragma GCC system_header
#include_next <mpi.h>

#include <troupe_checkpoints.h>
