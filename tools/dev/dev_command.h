// `troupe dev`: runs a project on three nodes while it is being written.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Runs until SIGINT or SIGTERM, and then returns 0. Returns 2 if the arguments are not valid.
// Throws kj::Exception if the nodes cannot start.
int RunDevCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
