// Keeper: the parent process of one node of `troupe run`. Its command is `troupe keep-node`.
//
// The launcher starts a keeper for each node, directly or by ssh or srun, and exchanges messages
// with it (run_messages.h). The keeper reserves a port, starts the node, forwards the node's
// output, and reports the node's death. When the keeper's standard input ends, the keeper kills the
// node and removes the node's certificates. So nothing stays behind, however the launcher ends.
#pragma once

namespace troupe {

inline constexpr char kKeeperCommand[] = "keep-node";

int RunKeeper();  // Returns the exit code.

}  // namespace troupe
