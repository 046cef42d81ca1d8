// The commands `troupe show` and `troupe patch`, by which an operator sees and changes one actor.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the exit code. Throws kj::Exception if a call fails.
int RunShowCommand(const std::string& name, const std::vector<std::string>& arguments);

}  // namespace troupe
