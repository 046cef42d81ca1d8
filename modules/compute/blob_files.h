// BlobFiles: the files in which a node keeps large data that never changes.
//
// A node with a data directory has them in its folder "blobs", where the next process finds them.
// Other nodes use temporary files without names, which end with the process. The data goes through
// the page cache. In simulation the files are in memory (os/sim_blob_files.h).
//
// Threads: any. The functions block, and so may the destructor of a BlobFile: use Host::Offload().
// Errors: ResourceExhausted if the disk is full, DataLoss if a file is gone, too short or cannot be
// read, and otherwise Unavailable.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// Bytes of a file. They stay valid as long as `owner` exists, even if the file is removed.
struct FileBytes {
  std::span<const std::byte> bytes;
  std::shared_ptr<const void> owner;
};

// A file of fixed size. All offsets and sizes must lie within it.
class BlobFile {
 public:
  // Whether the destructor removes the file from the disk. A file from Create() starts with
  // kRemove, and a file from List() with kKeep.
  enum class Fate : uint8_t { kRemove, kKeep };

  virtual ~BlobFile() = default;
  virtual uint64_t size() const = 0;
  virtual absl::Status Write(uint64_t offset, std::span<const std::byte> bytes) = 0;
  // Blocks until the written bytes would survive a power failure. Does nothing in a temporary file.
  virtual absl::Status Sync() = 0;
  // Returns `size` bytes from `offset`. A large range is mapped into memory, and a small one is
  // copied. If `offset` is 0, the returned bytes are aligned to 64 bytes.
  virtual absl::StatusOr<FileBytes> Read(uint64_t offset, uint64_t size) = 0;
  void SetFate(Fate fate) { fate_ = fate; }  // Does not block.

 protected:
  std::atomic<Fate> fate_ = Fate::kRemove;
};

class BlobFiles {
 public:
  virtual ~BlobFiles() = default;
  // Makes a file, and reserves its room on the disk. `name` must be new.
  virtual absl::StatusOr<std::shared_ptr<BlobFile>> Create(const std::string& name,
                                                           uint64_t size) = 0;
  // Returns the files that earlier processes of this node left behind, including incomplete ones.
  virtual absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> List() = 0;
};

// Returns memory that is aligned to 64 and not initialized, or null if there is none. Large buffers
// use huge pages, which halves the time to fill them. Does not block.
std::shared_ptr<std::byte> NewByteBuffer(size_t size);

// Returns PermissionDenied if SharedPath(path) of shared_dirs.h would throw. If `fd` is not -1,
// checks the file that was opened under this path instead, so that nobody can swap a link
// meanwhile.
absl::Status CheckShared(const std::string& path, int fd = -1);

// Returns a range of the file `path` as bytes in memory. Implements MapFile()
// (modules/compute/map_file.h).
absl::StatusOr<FileBytes> MapFileBytes(const std::string& path, uint64_t offset, uint64_t size);

}  // namespace troupe
