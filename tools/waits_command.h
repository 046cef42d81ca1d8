// The commands `troupe waits`, `troupe unlock` and `troupe drop-calls`.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the exit code.
int RunWaitsCommand(const std::string& name, const std::vector<std::string>& arguments);

}  // namespace troupe
