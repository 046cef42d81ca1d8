// Finds the program of `troupe run`, and decides whether it is started as the nodes or as the
// ranks.
//
// Pure. Errors: InvalidArgument if the program is missing, or was built for the MPI of 1.0.0-rc.1.
#pragma once

#include "run_plan.h"

namespace troupe {

// Returns the options with `role` set, and with a `program` that the nodes will find.
absl::StatusOr<RunOptions> ResolveProgram(RunOptions options, const RunSurroundings& here);

// Reads the code of the program: its executable, and those of its arguments that are programs or
// scripts, as after `env` or `python3`. Sets `code_files`, what is known about MPI, and the team's
// `build`. Lets the team restart if the code names the calls for checkpoints, because a rank may
// die before its first call.
void InspectProgram(RunOptions& options, const RunSurroundings& here);
// Reads `code_files` again. Ranks that start again must not run other code on the saved steps.
bool HasCodeChanged(const RunOptions& options);

}  // namespace troupe
