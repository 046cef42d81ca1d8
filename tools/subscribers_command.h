// The commands `troupe subscribers` and `troupe unsubscribe`.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the exit code.
int RunSubscribersCommand(const std::string& name, const std::vector<std::string>& arguments);

}  // namespace troupe
