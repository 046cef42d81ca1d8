// The command `troupe salvage`.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the exit code. Throws kj::Exception if the cluster cannot be asked.
int RunSalvageCommand(const std::string& name, const std::vector<std::string>& arguments);

}  // namespace troupe
