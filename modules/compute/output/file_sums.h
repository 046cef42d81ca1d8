// Checksums and copies of output files.
//
// The functions block. Errors: RankError, naming the file. Source: Collet, XXH3 (xxhash.com).
#pragma once

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>

#include "troupe/runtime/os/own_fd.h"

namespace troupe {

uint64_t SumOfBytes(std::span<const std::byte> bytes);

class OutputFile {
 public:
  struct Sums {
    uint64_t prefix = 0;  // Of the first bytes, or of all if the file is shorter.
    uint64_t whole = 0;
  };

  // `flags` are those of open(). A new file can be read and written only by its owner.
  OutputFile(std::filesystem::path path, int flags);

  // As they were when the file was opened, which makes NFS ask its server.
  const struct stat& status() const { return status_; }
  uint64_t length() const { return static_cast<uint64_t>(status_.st_size); }
  int64_t modified_ns() const { return Nanoseconds(status_.st_mtim); }
  int64_t changed_ns() const { return Nanoseconds(status_.st_ctim); }

  // Fills `into`, except at the end of the file. Returns what it has read.
  std::span<char> Read(uint64_t offset, std::span<char> into) const;
  void Write(uint64_t offset, std::span<const char> bytes) const;
  Sums Sum(uint64_t prefix_bytes) const;
  // Copies a range to the same place in `to`. The file system may share its blocks (reflink).
  void CopyTo(const OutputFile& to, uint64_t from, uint64_t until) const;
  void Sync() const;

 private:
  static int64_t Nanoseconds(const timespec& time) {
    return time.tv_sec * 1'000'000'000 + time.tv_nsec;
  }
  [[noreturn]] void Refuse(const char* doing) const;

  std::filesystem::path path_;
  OwnFd fd_;
  struct stat status_ = {};
};

// Ignores errors, because some file systems have no modes.
inline void SetFileMode(const std::filesystem::path& path, uint32_t mode) {
  ::chmod(path.c_str(), mode);
}

// Makes the names in a directory durable, as far as its file system can.
void SyncNamesIn(const std::filesystem::path& directory);

}  // namespace troupe
