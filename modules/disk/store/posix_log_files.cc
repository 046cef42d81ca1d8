#include "troupe/disk/store/posix_log_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "troupe/disk/store/descriptor_wait.h"
#include "troupe/disk/store/free_space.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {
namespace {

// A file grows in steps, so that few flushes have to record a new size, and so that a full disk is
// noticed before a write, instead of by a flush.
constexpr uint64_t kGrowthBytes = 2 << 20;
constexpr size_t kPageBytes = 4096;

absl::Status LogFailure(const char* doing, const std::string& path, int error = errno) {
  const std::string text = absl::StrCat(doing, " ", path, ": ", ErrnoText(error));
  return error == ENOSPC || error == EDQUOT ? absl::ResourceExhaustedError(text)
                                            : absl::UnavailableError(text);
}

absl::Status FlushFolder(const std::string& path) {
  const OwnFd fd = OpenWaiting(path, O_RDONLY | O_DIRECTORY);
  return fd && ::fsync(fd.get()) == 0 ? absl::OkStatus() : LogFailure("flush", path);
}

}  // namespace

void PosixLogFiles::Run(std::function<void()> job, absl::Duration pause) {
  {
    std::lock_guard lock(mutex_);
    if (closed_) return;
    jobs_.emplace_back(std::move(job), pause);
    if (!thread_.joinable()) thread_ = std::thread(ThreadOwner::Inherit([this] { Serve(); }));
  }
  changed_.notify_one();
}

void PosixLogFiles::Serve() {
  SetThreadName("log");
  for (;;) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return closed_ || !jobs_.empty(); });
    if (!closed_ && jobs_.front().second > absl::ZeroDuration()) {
      changed_.wait_for(lock, absl::ToChronoMilliseconds(jobs_.front().second),
                        [this] { return closed_; });
    }
    if (closed_) return;
    const auto job = std::move(jobs_.front().first);
    jobs_.pop_front();
    lock.unlock();
    job();
  }
}

void PosixLogFiles::Close() {
  {
    std::lock_guard lock(mutex_);
    closed_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::string PosixLogFiles::PathOf(uint64_t file) const {
  // Not ".log", which cleaners of old files look for.
  return absl::StrFormat("%s/%012d.wal", folder_, file);
}

absl::StatusOr<std::vector<uint64_t>> PosixLogFiles::List() {
  std::vector<uint64_t> files;
  std::error_code error;
  std::filesystem::directory_iterator at, end;
  WaitingForDescriptors([&] {
    at = std::filesystem::directory_iterator(folder_, error);
    return !error;
  });
  for (; !error && at != end; at.increment(error)) {
    uint64_t file = 0;
    if (absl::SimpleAtoi(at->path().stem().string(), &file) && at->path() == PathOf(file))
      files.push_back(file);
  }
  if (error && error.value() != ENOENT) return LogFailure("list", folder_, error.value());
  std::ranges::sort(files);
  return files;
}

// An unreadable page reads as zeros, so its blocks count as damaged, or as torn if they are the
// last. Besides a bad sector, that is how ext4 shows the pages of a failed flush.
absl::StatusOr<std::string> PosixLogFiles::Read(uint64_t file) {
  const OwnFd fd = OpenWaiting(PathOf(file), O_RDONLY);
  struct stat info = {};
  if (!fd || ::fstat(fd.get(), &info) != 0) return LogFailure("open", PathOf(file));
  std::string bytes(static_cast<size_t>(info.st_size), '\0');
  for (size_t have = 0, step = bytes.size(); have < bytes.size();) {
    const size_t size = std::min(step, bytes.size() - have);
    const ssize_t got =
        Retrying([&] { return ::pread(fd.get(), &bytes[have], size, static_cast<off_t>(have)); });
    if (got > 0) {
      have += static_cast<size_t>(got);
    } else if (got == 0 || errno != EIO) {
      return LogFailure("read", PathOf(file), got == 0 ? EIO : errno);
    } else if (std::exchange(step, kPageBytes) == kPageBytes) {
      have += size;
      unreadable_file_ = file;
    }
  }
  return bytes;
}

absl::Status PosixLogFiles::Open(uint64_t file, int flags) {
  OwnFd fd = OpenWaiting(PathOf(file), O_WRONLY | flags);
  struct stat info = {};
  if (!fd || ::fstat(fd.get(), &info) != 0) return LogFailure("open", PathOf(file));
  open_.reset(fd.release());
  open_file_ = file;
  allocated_bytes_ = static_cast<uint64_t>(info.st_size);
  name_is_flushed_ = false;
  return absl::OkStatus();
}

absl::Status PosixLogFiles::Allocate(uint64_t end) {
  const uint64_t usable = FreeSpaceOf(directory_).usable_bytes;
  if (usable == 0) return LogFailure("extend", PathOf(open_file_), ENOSPC);
  const uint64_t bytes = std::max(end - allocated_bytes_, std::min(kGrowthBytes, usable));
  const int done = Retrying([&] {
    return ::fallocate(open_.get(), 0, static_cast<off_t>(allocated_bytes_),
                       static_cast<off_t>(bytes));
  });
  if (done != 0 && errno != EOPNOTSUPP) return LogFailure("extend", PathOf(open_file_));
  allocated_bytes_ += bytes;
  return absl::OkStatus();
}

// A write to a part of an unreadable page would fail, because the kernel must read the rest.
absl::Status PosixLogFiles::CutOff(uint64_t end) {
  if (::ftruncate(open_.get(), static_cast<off_t>(end)) != 0)
    return LogFailure("truncate", PathOf(open_file_));
  allocated_bytes_ = end;
  unreadable_file_ = 0;
  return absl::OkStatus();
}

absl::Status PosixLogFiles::Write(uint64_t file, uint64_t offset, std::string_view bytes) {
  absl::Status ready;
  if (offset == 0) {
    if (::mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST)
      return LogFailure("create", folder_);
    ready = Open(file, O_CREAT | O_TRUNC);
  } else {
    if (file != open_file_) ready = Open(file, 0);
    if (ready.ok() && file == unreadable_file_) ready = CutOff(offset);
    if (ready.ok() && offset + bytes.size() > allocated_bytes_)
      ready = Allocate(offset + bytes.size());
  }
  // The bytes go into the file that was asked for. In an earlier one, they would overwrite blocks
  // whose calls have been answered.
  TROUPE_INVARIANT(!ready.ok() || open_file_ == file, file, open_file_);
  while (ready.ok() && !bytes.empty()) {
    const ssize_t done = Retrying([&] {
      return ::pwrite(open_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    });
    if (done < 0) return LogFailure("write", PathOf(file));
    bytes.remove_prefix(static_cast<size_t>(done));
    offset += static_cast<uint64_t>(done);
  }
  return ready;
}

absl::Status PosixLogFiles::Flush(uint64_t file) {
  if (file != open_file_) {
    if (absl::Status opened = Open(file, 0); !opened.ok()) return opened;
  }
  if (::fdatasync(open_.get()) != 0) return LogFailure("flush", PathOf(file));
  if (std::exchange(name_is_flushed_, true)) return absl::OkStatus();
  const absl::Status flushed = FlushFolder(folder_);
  return flushed.ok() ? FlushFolder(directory_) : flushed;
}

absl::Status PosixLogFiles::DropCache(uint64_t file) {
  const OwnFd fd = OpenWaiting(PathOf(file), O_RDONLY);
  const int error = fd ? ::posix_fadvise(fd.get(), 0, 0, POSIX_FADV_DONTNEED) : errno;
  return error == 0 ? absl::OkStatus() : LogFailure("drop the cache of", PathOf(file), error);
}

absl::Status PosixLogFiles::RemoveBefore(uint64_t first) {
  const auto files = List();
  if (!files.ok() || files->empty() || files->front() >= first) return files.status();
  for (const uint64_t file : *files) {
    if (file < first && ::unlink(PathOf(file).c_str()) != 0)
      return LogFailure("remove", PathOf(file));
  }
  return FlushFolder(folder_);
}

}  // namespace troupe
