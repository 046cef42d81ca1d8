// Finds output files that are open for writing. Such a file may have bytes in a buffer of any
// library or language, which no checkpoint would have.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

// Looks at the descriptors and mappings of this process's group. Returns the path within
// `directory` of a file that one of them can write to.
std::optional<std::string> FileOpenForWriting(const std::filesystem::path& directory);

// Returns the plain files below `directory` to which this process can write by a descriptor. Leaves
// out its standard streams, and hidden paths, such as those in `.troupe`.
std::vector<std::string> OwnFilesOpenForWriting(const std::filesystem::path& directory);

// Returns true if a process of this machine that the user may inspect can write to the file.
bool HasWriter(const std::filesystem::path& file);

}  // namespace troupe
