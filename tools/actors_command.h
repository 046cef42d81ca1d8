// The command `troupe actors`, which lists, counts and erases actors.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/runtime/flags.h"

namespace troupe {

struct ListFlags {
  std::string where;
  std::string after;
  uint64_t limit = 0;  // 0: all.
  bool state = false;
};
void AddListFlags(Flags& flags, ListFlags& list);

// Returns the exit code. Throws kj::Exception if the command fails.
int RunActorsCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
