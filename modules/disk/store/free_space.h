// FreeSpace: how much room a disk has. A part stays free for votes, maps and RocksDB's compactions.
#pragma once

#include <sys/statvfs.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace troupe {

struct FreeSpace {
  uint64_t bytes = UINT64_MAX;
  uint64_t usable_bytes = UINT64_MAX;  // For state. If this is 0, the disk counts as full.
  uint64_t disk_bytes = UINT64_MAX;
};

// Finds no limit if the system does not say: a write then reports the error itself.
inline FreeSpace FreeSpaceOf(const std::string& directory) {
  constexpr uint64_t kKeptFreeBytes = 32 << 20;
  constexpr uint64_t kKeptFreeShare = 50;  // Of a small disk.
  struct statvfs info = {};
  if (::statvfs(directory.c_str(), &info) != 0 || info.f_blocks == 0) return {};
  const uint64_t all = uint64_t{info.f_blocks} * info.f_frsize;
  const uint64_t free = uint64_t{info.f_bavail} * info.f_frsize;
  return {free, free - std::min({free, kKeptFreeBytes, all / kKeptFreeShare}), all};
}

}  // namespace troupe
