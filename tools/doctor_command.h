// `troupe doctor`: checks the nodes of a cluster, and says what to fix.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns 0 if nothing has to be fixed now, 1 if something has, and 2 if the arguments are not
// valid.
int RunDoctorCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
