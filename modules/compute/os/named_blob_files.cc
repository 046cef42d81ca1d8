#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <filesystem>

#include "troupe/compute/os/disk_blob_files.h"
#include "troupe/compute/os/file_bytes.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

// Blob files must leave this many inodes free, or 1/20 of all inodes if that is less.
constexpr uint64_t kSpareInodes = 16384;

absl::Status CheckSpareInodes(int fd, const std::string& path) {
  struct statvfs disk = {};
  if (::fstatvfs(fd, &disk) != 0) return absl::OkStatus();
  // A file system without an inode limit reports 0 for f_files and f_favail, so the check passes.
  const uint64_t spare = std::min<uint64_t>(kSpareInodes, disk.f_files / 20);
  if (disk.f_favail >= spare) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("no room for another file in ", path, ": ", spare, " inodes must stay free"));
}

OwnFd OpenBlobPath(const std::string& path, int flags) {
  return OwnFd(Retrying([&] { return ::open(path.c_str(), flags | O_CLOEXEC, 0600); }));
}

// Opens the file for each use, because a node may have more blobs than file descriptors.
class NamedBlobFile final : public BlobFile {
 public:
  NamedBlobFile(std::string path, uint64_t size) : path_(std::move(path)), size_(size) {}
  ~NamedBlobFile() override {
    if (fate_ == Fate::kRemove) ::unlink(path_.c_str());
  }

  uint64_t size() const override { return size_; }
  absl::Status Write(uint64_t offset, std::span<const std::byte> bytes) override {
    const OwnFd fd = OpenBlobPath(path_, O_WRONLY);
    return fd ? WriteFileRange(fd.get(), path_, offset, bytes) : FileError("open", path_, errno);
  }
  absl::Status Sync() override {
    const auto directory = std::filesystem::path(path_).parent_path();
    for (const std::string& path : {path_, directory.string(), directory.parent_path().string()}) {
      const OwnFd fd = OpenBlobPath(path, O_RDONLY);
      if (!fd || ::fsync(fd.get()) != 0) return FileError("sync", path, errno);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<FileBytes> Read(uint64_t offset, uint64_t size) override {
    const OwnFd fd = OpenBlobPath(path_, O_RDONLY);
    if (!fd) return FileError("open", path_, errno);
    return ReadFileRange(fd.get(), path_, offset, size);
  }

 private:
  const std::string path_;
  const uint64_t size_;
};

class BlobDirectory final : public BlobFiles {
 public:
  explicit BlobDirectory(std::string path) : path_(std::move(path)) {}

  absl::StatusOr<std::shared_ptr<BlobFile>> Create(const std::string& name,
                                                   uint64_t size) override {
    const std::string path = absl::StrCat(path_, "/", name);
    OwnFd fd = OpenBlobPath(path, O_WRONLY | O_CREAT | O_EXCL);
    if (!fd && errno == ENOENT) {
      ::mkdir(path_.c_str(), 0700);
      fd = OpenBlobPath(path, O_WRONLY | O_CREAT | O_EXCL);
    }
    if (!fd) return FileError("create", path, errno);
    std::shared_ptr<BlobFile> file = std::make_shared<NamedBlobFile>(path, size);
    if (auto room = CheckSpareInodes(fd.get(), path_); !room.ok()) return room;
    if (auto room = ReserveFileRange(fd.get(), path_, 0, size); !room.ok()) return room;
    return file;
  }

  absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> List() override {
    std::vector<std::shared_ptr<BlobFile>> files;
    std::error_code error;
    for (std::filesystem::directory_iterator at(path_, error), end; !error && at != end;
         at.increment(error)) {
      struct stat file = {};
      if (::stat(at->path().c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
      files.push_back(std::make_shared<NamedBlobFile>(at->path().string(), file.st_size));
      files.back()->SetFate(BlobFile::Fate::kKeep);
    }
    if (error && error.value() != ENOENT) return FileError("list", path_, error.value());
    return files;
  }

 private:
  const std::string path_;
};

}  // namespace

std::shared_ptr<BlobFiles> NamedBlobFiles(std::string directory) {
  return std::make_shared<BlobDirectory>(std::move(directory));
}

}  // namespace troupe
