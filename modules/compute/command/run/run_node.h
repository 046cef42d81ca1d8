// The node that `troupe run` starts for a program that is no troupe::Program, such as an MPI
// program. Its command is `troupe run-node`, and its ranks run that program.
#pragma once

#include <string>
#include <vector>

namespace troupe {

inline constexpr char kRunNodeCommand[] = "run-node";
// Holds the ranks' command line, as the fields of a KeeperMessage. It is not among the node's
// arguments, so that `pkill -f PROGRAM` spares the node.
inline constexpr char kRankCommandVariable[] = "TROUPE_RANK_COMMAND";

// `arguments` are the node's settings. Returns the exit code.
int RunNodeOfCommand(std::vector<std::string> arguments);

}  // namespace troupe
