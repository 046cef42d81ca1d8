#include "troupe/compute/os/file_bytes.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <mutex>

#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

// Reads of at least this size use mmap(). Smaller reads copy the bytes, because that is faster, and
// because Linux allows a process only 65,530 mappings.
constexpr uint64_t kMappedBytesMin = 256 << 10;
constexpr size_t kHugePageBytes = 2 << 20;
// Blob files must leave this many bytes of the disk free, or 1/20 of the disk if that is less.
constexpr uint64_t kDiskSpareBytes = 256 << 20;
constexpr int kPopulateRead = 22;  // MADV_POPULATE_READ, which Linux has since 5.14.

absl::StatusOr<FileBytes> CopyFileRange(int fd, const std::string& path, uint64_t offset,
                                        uint64_t size) {
  auto buffer = NewByteBuffer(size);
  if (buffer == nullptr) return FileError("read", path, ENOMEM);
  for (uint64_t done = 0; done < size;) {
    const ssize_t got = Retrying([&] {
      return ::pread(fd, buffer.get() + done, size - done, static_cast<off_t>(offset + done));
    });
    if (got <= 0) return FileError("read", path, got == 0 ? ENODATA : errno);
    done += static_cast<uint64_t>(got);
  }
  return FileBytes{{buffer.get(), size}, buffer};
}

// Returns the mutex for reservations on the file system of `fd`. Different file systems rarely
// share a mutex, so a disk that hangs does not stop the reservations on other disks.
std::mutex& ReservationMutexOf(int fd) {
  static std::array<std::mutex, 61> mutexes;
  struct stat file = {};
  return mutexes[::fstat(fd, &file) == 0 ? file.st_dev % mutexes.size() : 0];
}

}  // namespace

absl::Status FileError(const char* doing, const std::string& path, int error) {
  const auto text = absl::StrCat("cannot ", doing, " ", path, ": ", ErrnoText(error));
  if (error == ENOSPC || error == EDQUOT || error == EFBIG) {
    return absl::ResourceExhaustedError(text);
  }
  if (error == ENOENT || error == ENODATA || error == EIO) return absl::DataLossError(text);
  return absl::UnavailableError(text);
}

absl::StatusOr<FileBytes> ReadFileRange(int fd, const std::string& path, uint64_t offset,
                                        uint64_t size, std::shared_ptr<const void> keep) {
  if (size < kMappedBytesMin) return CopyFileRange(fd, path, offset, size);
  struct stat file = {};
  if (::fstat(fd, &file) != 0) return FileError("read", path, errno);
  if (static_cast<uint64_t>(file.st_size) < offset + size) return FileError("read", path, ENODATA);
  const uint64_t before = offset % static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  const size_t length = before + size;
  void* start =
      ::mmap(nullptr, length, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(offset - before));
  if (start == MAP_FAILED) return CopyFileRange(fd, path, offset, size);
  std::shared_ptr<const void> owner(start, [length, keep](void* at) { ::munmap(at, length); });
  // Reads the pages now, so that a bad disk gives an error here, and no SIGBUS later.
  if (::madvise(start, length, kPopulateRead) != 0 && (errno == EFAULT || errno == EHWPOISON)) {
    return FileError("read", path, EIO);
  }
  return FileBytes{{static_cast<const std::byte*>(start) + before, size}, std::move(owner)};
}

absl::Status WriteFileRange(int fd, const std::string& path, uint64_t offset,
                            std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = Retrying(
        [&] { return ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (written <= 0) return FileError("write", path, written == 0 ? ENOSPC : errno);
    bytes = bytes.subspan(static_cast<size_t>(written));
    offset += static_cast<uint64_t>(written);
  }
  return absl::OkStatus();
}

absl::Status ReserveFileRange(int fd, const std::string& path, uint64_t offset, uint64_t size) {
  // The lock keeps two threads from both claiming the same free disk space. Small files skip the
  // lock: they use hardly any space, and should not wait while a large file is reserved.
  const bool small = size < kMappedBytesMin;
  std::unique_lock<std::mutex> lock;
  if (!small) lock = std::unique_lock(ReservationMutexOf(fd));
  if (struct statvfs disk = {}; ::fstatvfs(fd, &disk) == 0 && disk.f_blocks != 0) {
    const uint64_t free = uint64_t{disk.f_bavail} * disk.f_frsize;
    const uint64_t spare = std::min(kDiskSpareBytes, uint64_t{disk.f_blocks} * disk.f_frsize / 20);
    if (size + spare > free) {
      return absl::ResourceExhaustedError(absl::StrCat("no room for ", size, " bytes in ", path,
                                                       ": ", free, " bytes are free, and ", spare,
                                                       " must stay free"));
    }
  }
  // A small file needs no fallocate(): it is written right after this, and that write fails if the
  // disk is full.
  if (small) return absl::OkStatus();
  const int result = Retrying(
      [&] { return ::fallocate(fd, 0, static_cast<off_t>(offset), static_cast<off_t>(size)); });
  if (result == 0 || errno == EOPNOTSUPP) return absl::OkStatus();
  return FileError(absl::StrCat("reserve ", size, " bytes in").c_str(), path, errno);
}

std::shared_ptr<std::byte> NewByteBuffer(size_t size) {
  const bool huge = size >= 2 * kHugePageBytes;
  void* start = nullptr;
  if (::posix_memalign(&start, huge ? kHugePageBytes : 64, std::max<size_t>(size, 1)) != 0) {
    return nullptr;
  }
  if (huge) ::madvise(start, size, MADV_HUGEPAGE);
  return {static_cast<std::byte*>(start), [](std::byte* at) { std::free(at); }};
}

absl::StatusOr<FileBytes> MapFileBytes(const std::string& path, uint64_t offset, uint64_t size) {
  if (absl::Status shared = CheckShared(path); !shared.ok()) return shared;
  // With O_NONBLOCK, opening a named pipe does not wait for a writer.
  const OwnFd fd(Retrying([&] { return ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK); }));
  struct stat file = {};
  if (!fd || ::fstat(fd.get(), &file) != 0) {
    const int error = errno;
    const auto status = FileError("read", path, error);
    return error == ENOENT ? absl::NotFoundError(status.message()) : status;
  }
  if (absl::Status shared = CheckShared(path, fd.get()); !shared.ok()) return shared;
  if (!S_ISREG(file.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat("cannot read ", path, ": not a regular file"));
  }
  const auto end = static_cast<uint64_t>(file.st_size);
  offset = std::min(offset, end);
  return ReadFileRange(fd.get(), path, offset, std::min(size, end - offset));
}

}  // namespace troupe
