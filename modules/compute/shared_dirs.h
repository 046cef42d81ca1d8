// Preview: the module compute may change its API in a later release.
//
// SharedDirs: the directories whose files a caller may name, for example as the input of a
// MapReduce job. All other files of the machine are out of a caller's reach.
//
// The list belongs to the process, as its view of the file system does, and is empty at first. A
// node takes it from its setting shared-dirs. Thread-safe. The functions block.
#pragma once

#include <string>
#include <vector>

namespace troupe {

struct SharedDirs {
  std::vector<std::string> paths;        // Directories or single files. They need not exist yet.
  std::vector<std::string> except = {};  // Never shared, although they may be below `paths`.
};

// Replaces the list. Relative paths and symbolic links in it are resolved now.
void SetSharedDirs(SharedDirs dirs);
SharedDirs GetSharedDirs();

// Returns the absolute path to which `path` leads, without links and "..". Throws FAILED if that
// path is not shared. The file need not exist. Use it for each path that comes from a caller:
//
//   std::ofstream out(troupe::SharedPath(me.arguments()[0]));
std::string SharedPath(const std::string& path);

}  // namespace troupe
