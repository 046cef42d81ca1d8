// Flushes the C++ file streams of the program, of which the standard library keeps no list.
//
// Without this, the bytes that a std::ofstream buffers at the end of a task would be missing after
// a death, and nobody would notice. The list is made by interposing the constructors and the
// destructor that libstdc++ exports for the file within each stream. It stays empty if the program
// uses another standard library, or links it statically.
#pragma once

#include <functional>

namespace troupe {

// Flushes each stream for whose descriptor `wanted` returns true. No other thread may use such a
// stream meanwhile. Returns false if a write has failed.
bool FlushFileStreams(const std::function<bool(int descriptor)>& wanted);

}  // namespace troupe
