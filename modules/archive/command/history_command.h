// `troupe history`: prints the states that an actor has had, from an archive.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the exit code. Throws kj::Exception if the archive cannot be read.
int RunHistoryCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
