// Preview: the module compute may change its API in a later release.
//
// MapFile: reads data by its path, for example from a mount of NFS, Lustre, GlusterFS or HDFS.
//
// Threads: any. The function blocks, so call it in a rank, in a task, or through Offload(). It
// reads the real file system, also in simulation.
#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "troupe/compute/blob.h"
#include "troupe/compute/blob_files.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/error.h"

namespace troupe {

// Returns `size` bytes of a file from `offset` on, or fewer if the file ends before. Maps the bytes
// into memory, or copies them if they are few or the file system cannot map files. Nobody may
// change or shorten the file while the bytes are in use. The file must be shared
// (modules/compute/shared_dirs.h). Throws an Error that names the path.
inline SharedBytes MapFile(const std::string& path, uint64_t offset = 0,
                           uint64_t size = std::numeric_limits<uint64_t>::max()) {
  auto mapped = MapFileBytes(path, offset, size);
  if (!mapped.ok()) internal::ThrowFailed(std::string(mapped.status().message()));
  return SharedBytes(mapped->bytes, std::move(mapped->owner));
}

}  // namespace troupe
