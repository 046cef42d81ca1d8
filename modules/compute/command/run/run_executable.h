// Executable: what `troupe run` learns from the file of a program, without running it.
//
// Source: the chapter "Program Loading and Dynamic Linking" of the System V ABI.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace troupe {

struct Executable {
  bool is_node = false;                     // True if it has the note that Program::Run() leaves.
  std::vector<std::string> libraries = {};  // The shared libraries that it names.
  std::string path = "";
};

// Returns nothing unless `path` is a file that may be executed. Of a script, nothing is learned.
std::optional<Executable> ReadExecutable(const std::string& path);

}  // namespace troupe
