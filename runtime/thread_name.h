// Sets the calling thread's name, as debuggers, top and core dumps show it.
#pragma once

#include <string>

namespace troupe {

void SetThreadName(const std::string& name);  // Uses the first 15 characters.

}  // namespace troupe
