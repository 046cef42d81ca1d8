// ProgramBuild: tells one build of the running program from another.
#pragma once

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace troupe {

// Returns a number made from the build id that the linker has written into the program's file, or
// from the file's size and time if there is none. Shared libraries do not count.
uint64_t ProgramBuild();

// Returns the eight hexadecimal digits by which `troupe status` and the metrics name a build.
inline std::string NameOfBuild(uint64_t build) {
  return absl::StrCat(absl::Hex(static_cast<uint32_t>(build ^ build >> 32), absl::kZeroPad8));
}

}  // namespace troupe
