// Lets `troupe run` understand the common flags of mpirun and mpiexec.
//
// Pure. Sources: the manual pages of these commands in Open MPI, MPICH and Intel MPI.
#pragma once

#include <deque>
#include <string>

#include "absl/status/status.h"

namespace troupe {

// If `words` begins with a flag of mpirun, replaces it by our own flag. If it only tunes
// another MPI, removes it with its values, and goes on with the next word. Errors: InvalidArgument
// for a flag that would change what the run does, and that we lack.
absl::Status TranslateMpirunFlag(std::deque<std::string>& words);

}  // namespace troupe
