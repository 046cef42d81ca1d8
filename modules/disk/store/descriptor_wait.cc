#include "troupe/disk/store/descriptor_wait.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cerrno>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace troupe {
namespace {

constexpr std::chrono::seconds kDescriptorWaitMax{10};
constexpr std::chrono::milliseconds kDescriptorLook{20};

// RocksDB takes an exceeded quota for a failed disk, after which it never writes again. So it is
// told that the disk is full.
rocksdb::IOStatus WithQuotaAsFull(rocksdb::IOStatus status) {
  if (status.ok() || status.ToString().find(ErrnoText(EDQUOT)) == std::string::npos) return status;
  rocksdb::IOStatus full = rocksdb::IOStatus::NoSpace(status.ToString());
  full.SetRetryable(true);
  return full;
}

class FileWithQuota final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    return WithQuotaAsFull(target()->Append(data, options, debug));
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*checksum*/,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
};

// Has all the functions by which an open or opening database takes a descriptor.
class WaitingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  WaitingFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "WaitingFileSystem"; }

  using Status = rocksdb::IOStatus;
  using Debug = rocksdb::IODebugContext;
  Status NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSSequentialFile>* out, Debug* debug) override {
    return Waiting([&] { return target()->NewSequentialFile(name, options, out, debug); });
  }
  Status NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                             Debug* debug) override {
    return Waiting([&] { return target()->NewRandomAccessFile(name, options, out, debug); });
  }
  Status NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                         std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) override {
    const Status made =
        Waiting([&] { return target()->NewWritableFile(name, options, out, debug); });
    if (made.ok()) *out = std::make_unique<FileWithQuota>(std::move(*out));
    return WithQuotaAsFull(made);
  }
  Status NewDirectory(const std::string& name, const rocksdb::IOOptions& options,
                      std::unique_ptr<rocksdb::FSDirectory>* out, Debug* debug) override {
    return Waiting([&] { return target()->NewDirectory(name, options, out, debug); });
  }
  Status GetChildren(const std::string& name, const rocksdb::IOOptions& options,
                     std::vector<std::string>* out, Debug* debug) override {
    return Waiting([&] { return target()->GetChildren(name, options, out, debug); });
  }
  Status LockFile(const std::string& name, const rocksdb::IOOptions& options,
                  rocksdb::FileLock** out, Debug* debug) override {
    return Waiting([&] { return target()->LockFile(name, options, out, debug); });
  }

 private:
  static Status Waiting(absl::FunctionRef<Status()> open) {
    Status status;
    WaitingForDescriptors([&] { return (status = open()).ok(); });
    return status;
  }
};

}  // namespace

void WaitingForDescriptors(absl::FunctionRef<bool()> open) {
  const auto deadline = std::chrono::steady_clock::now() + kDescriptorWaitMax;
  for (;;) {
    errno = 0;
    if (open() || (errno != EMFILE && errno != ENFILE)) return;
    if (std::chrono::steady_clock::now() >= deadline) return;
    std::this_thread::sleep_for(kDescriptorLook);
  }
}

OwnFd OpenWaiting(const std::string& path, int flags) {
  int fd = -1;
  WaitingForDescriptors([&] { return (fd = ::open(path.c_str(), flags | O_CLOEXEC, 0600)) >= 0; });
  return OwnFd(fd);
}

rocksdb::Env* EnvThatWaitsForDescriptors() {
  static rocksdb::Env* const env =
      rocksdb::NewCompositeEnv(std::make_shared<WaitingFileSystem>()).release();
  return env;
}

}  // namespace troupe
