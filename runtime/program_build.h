// ProgramBuild: tells one build of the running program from another.
#pragma once

#include <cstdint>

namespace troupe {

// Returns a number made from the build id that the linker has written into the program's file, or
// from the file's size and time if there is none. Shared libraries do not count.
uint64_t ProgramBuild();

}  // namespace troupe
