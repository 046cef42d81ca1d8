// Completion of the commands, flags, types and methods of `troupe` in a shell.
#pragma once

#include <string>
#include <vector>

#include "module_commands.h"

namespace troupe {

// Returns the script for "bash" or "zsh", or an empty string for another shell. `commands` are the
// names of all commands that users may type.
std::string CompletionFor(const std::string& shell, const std::vector<std::string>& commands,
                          const ModuleCommands& modules);

}  // namespace troupe
