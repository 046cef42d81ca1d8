// `troupe run`: starts a parallel program as a cluster of nodes, runs a team, and ends the nodes.
//
// The process of this command is called the launcher. See modules/compute/docs/launch.md.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// `arguments` are the words after "run". Returns the exit code.
int RunLaunchCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
