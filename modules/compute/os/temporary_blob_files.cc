// Stores blobs in temporary files. A limited number of large blobs get a file each, because closing
// a file is the cheapest way to free its disk space. All other blobs share one file, so that the
// number of file descriptors stays bounded.
#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <mutex>

#include "troupe/compute/os/disk_blob_files.h"
#include "troupe/compute/os/file_bytes.h"
#include "troupe/compute/os/free_ranges.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

constexpr uint64_t kOwnFileBytesMin = 256 << 10;
constexpr int kOwnFilesMax = 128;
constexpr uint64_t kSharedBlockBytes = 4096;  // Ranges of the shared file begin at its multiples.
// Small blobs share one file. Their freed ranges are collected until they add up to this size, and
// only then returned to the file system, because punching holes into a file is slow.
constexpr uint64_t kUnusedBytesMax = 16 << 20;

std::string TemporaryBlobDirectory() {
  if (const char* set = std::getenv("TMPDIR"); set != nullptr && *set != 0) return set;
  return ::access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";  // /tmp is often in memory.
}

OwnFd OpenUnnamedFile(const std::string& directory) {
  OwnFd fd(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (fd) return fd;
  std::string path = directory + "/troupe-blobs-XXXXXX";  // Some file systems lack O_TMPFILE.
  fd.reset(::mkostemp(path.data(), O_CLOEXEC));
  if (fd) ::unlink(path.c_str());
  return fd;
}

class UnnamedBlobFiles final : public BlobFiles,
                               public std::enable_shared_from_this<UnnamedBlobFiles> {
 public:
  absl::StatusOr<std::shared_ptr<BlobFile>> Create(const std::string&, uint64_t size) override {
    auto file = Place(size);
    if (!file.ok()) return file.status();
    if (auto room = (*file)->Reserve(); !room.ok()) return room;
    return std::shared_ptr<BlobFile>(*std::move(file));
  }
  absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> List() override {
    return std::vector<std::shared_ptr<BlobFile>>();
  }

 private:
  class File final : public BlobFile, public std::enable_shared_from_this<File> {
   public:
    // `own` is the blob's own file. If it is not set, the blob is stored at offset `start` in the
    // file that several blobs share.
    File(std::shared_ptr<UnnamedBlobFiles> files, OwnFd own, uint64_t start, uint64_t size)
        : files_(std::move(files)), own_(std::move(own)), start_(start), size_(size) {}
    ~File() override {
      if (own_) {
        --files_->own_files_;
      } else {
        files_->Free(start_, Blocks(size_));
      }
    }

    uint64_t size() const override { return size_; }
    absl::Status Reserve() { return ReserveFileRange(fd(), files_->directory_, start_, size_); }
    absl::Status Write(uint64_t offset, std::span<const std::byte> bytes) override {
      return WriteFileRange(fd(), files_->directory_, start_ + offset, bytes);
    }
    absl::Status Sync() override { return absl::OkStatus(); }
    absl::StatusOr<FileBytes> Read(uint64_t offset, uint64_t size) override {
      // A mapping of the shared file keeps this object alive, so that no other blob gets this range
      // of the file while it is mapped.
      return ReadFileRange(fd(), files_->directory_, start_ + offset, size,
                           own_ ? nullptr : shared_from_this());
    }

   private:
    int fd() const { return own_ ? own_.get() : files_->shared_.get(); }

    const std::shared_ptr<UnnamedBlobFiles> files_;
    const OwnFd own_;
    const uint64_t start_;
    const uint64_t size_;
  };

  static uint64_t Blocks(uint64_t size) {
    return (size / kSharedBlockBytes + 1) * kSharedBlockBytes;
  }

  absl::StatusOr<std::shared_ptr<File>> Place(uint64_t size) {
    if (size >= kOwnFileBytesMin && own_files_ < kOwnFilesMax) {
      if (OwnFd own = OpenUnnamedFile(directory_)) {
        ++own_files_;
        return std::make_shared<File>(shared_from_this(), std::move(own), 0, size);
      }
    }
    const std::lock_guard lock(mutex_);
    if (!shared_) shared_ = OpenUnnamedFile(directory_);
    if (!shared_) return FileError("create a file in", directory_, errno);
    return std::make_shared<File>(shared_from_this(), OwnFd(), free_.Take(Blocks(size)), size);
  }

  void Free(uint64_t start, uint64_t size) {
    std::unique_lock lock(mutex_);
    unused_.emplace_back(start, size);
    unused_bytes_ += size;
    if (unused_bytes_ < kUnusedBytesMax) return;
    auto ranges = std::exchange(unused_, {});
    unused_bytes_ = 0;
    lock.unlock();
    std::ranges::sort(ranges);
    for (size_t i = 0; i < ranges.size();) {
      auto [from, length] = ranges[i];
      while (++i < ranges.size() && ranges[i].first == from + length) length += ranges[i].second;
      // Returns the range's disk space to the file system. A failure does no harm: the space stays
      // in the file, and later blobs reuse it.
      ::fallocate(shared_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  static_cast<off_t>(from), static_cast<off_t>(length));
      const std::lock_guard again(mutex_);
      free_.Give(from, length);
    }
  }

  const std::string directory_ = TemporaryBlobDirectory();
  std::atomic<int> own_files_ = 0;
  std::mutex mutex_;  // Guards the members below. `shared_` never changes once it is open.
  OwnFd shared_;
  FreeRanges free_;
  std::vector<std::pair<uint64_t, uint64_t>> unused_;  // Ranges that still take room on the disk.
  uint64_t unused_bytes_ = 0;
};

}  // namespace

std::shared_ptr<BlobFiles> TemporaryBlobFiles() { return std::make_shared<UnnamedBlobFiles>(); }

}  // namespace troupe
