// Finds the program of `troupe run`, and decides whether it is started as the nodes or as the
// ranks.
//
// Pure. Errors: InvalidArgument if the program is missing, or linked with another MPI.
#pragma once

#include "run_plan.h"

namespace troupe {

// Returns the options with `role` set, and with a `program` that the nodes will find.
absl::StatusOr<RunOptions> ResolveProgram(RunOptions options, const RunSurroundings& here);

}  // namespace troupe
