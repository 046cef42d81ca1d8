// Reads and writes ranges of open files, for the implementations of BlobFiles.
//
// Threads: any. The functions block. Errors: those of blob_files.h; `path` appears in the messages.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/compute/blob_files.h"

namespace troupe {

absl::Status FileError(const char* doing, const std::string& path, int error);
// Reads `size` bytes at `offset`. If the bytes are mapped into memory instead of copied, `keep`
// stays alive until they are unmapped.
absl::StatusOr<FileBytes> ReadFileRange(int fd, const std::string& path, uint64_t offset,
                                        uint64_t size, std::shared_ptr<const void> keep = nullptr);
absl::Status WriteFileRange(int fd, const std::string& path, uint64_t offset,
                            std::span<const std::byte> bytes);
// Reserves room on the disk. Leaves some room free for the other data of the node, even if several
// threads reserve room at the same time.
absl::Status ReserveFileRange(int fd, const std::string& path, uint64_t offset, uint64_t size);

}  // namespace troupe
