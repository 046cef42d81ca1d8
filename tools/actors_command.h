// The command `troupe actors`, which lists, counts and erases actors.
#pragma once

#include <string>
#include <vector>

#include "module_commands.h"

namespace troupe {

// Returns the exit code. Throws kj::Exception if the command fails.
int RunActorsCommand(const std::vector<std::string>& arguments, const ModuleCommands& modules);

}  // namespace troupe
