// Notices buffers of named files that MPIX_Save() cannot flush. A restart would lose their bytes
// without an error, so the run fails at its first step instead.
#pragma once

#include <cstdio>
#include <filesystem>

namespace troupe::mpi {

// The file at `path` is open for writing, and not by a C++ stream that troupe can flush. `stream`
// is the FILE by which it is open, or null. Throws RankError if it may have a hidden buffer.
void RequireNoHiddenBuffer(const std::filesystem::path& path, std::FILE* stream);

}  // namespace troupe::mpi
