// `troupe files put|get|ls|rm`: stores files in the cluster, and reads, lists and removes them.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns 0, or 2 if the arguments are not valid. Throws kj::Exception if the command fails.
int RunFilesCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
