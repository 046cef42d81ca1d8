// The functions of mpi.h for checkpoints, whose names begin with MPIX_.
#pragma once

#include "troupe/compute/ranks/checkpoints.h"

namespace troupe::mpi {

// Call it when the rest of MPI is initialized. After a restart, it waits for the other ranks.
void StartCheckpoints(Checkpoints& steps);

}  // namespace troupe::mpi
