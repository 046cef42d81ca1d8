// ProgramCommand: a second base class for a Module with a flag that makes the program do something
// else than be a node, such as --check-backup.
//
// Main asks it as soon as the settings are read. No module is configured by then, and troupe has no
// event loop, thread or open file. So a command works where the node's certificates and disks are
// missing, and may fork.
#pragma once

#include <optional>

namespace troupe {

class Registry;
class Settings;

class ProgramCommand {
 public:
  // Returns the program's exit code, or nothing if the settings do not ask for the command.
  virtual std::optional<int> RunCommand(const Settings& settings,
                                        const Registry& registry) const = 0;

 protected:
  ~ProgramCommand() = default;
};

}  // namespace troupe
