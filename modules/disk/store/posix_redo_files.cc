#include "troupe/disk/store/posix_redo_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <filesystem>

#include "absl/strings/ascii.h"
#include "troupe/disk/store/free_space.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {
namespace {

absl::Status RedoFailure(const char* doing, const std::string& path, int error = errno) {
  const std::string text = absl::StrCat(doing, " ", path, ": ", ErrnoText(error));
  return error == ENOSPC || error == EDQUOT ? absl::ResourceExhaustedError(text)
                                            : absl::UnavailableError(text);
}

absl::Status FlushPath(const std::string& path) {
  const OwnFd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const bool done = fd ? ::fsync(fd.get()) == 0 : errno == ENOENT;
  return done ? absl::OkStatus() : RedoFailure("flush", path);
}

std::string FirstWordOf(const std::string& path) {
  return std::string(absl::StripAsciiWhitespace(ReadFile(path).value_or("")));
}

}  // namespace

void PosixRedoFiles::Run(Lane lane, std::function<void()> job) {
  Queue& queue = lanes_.at(static_cast<size_t>(lane));
  {
    std::lock_guard lock(mutex_);
    if (ended_) return;
    queue.jobs.push_back(std::move(job));
    if (!queue.thread.joinable()) queue.thread = std::thread([this, &queue] { Serve(queue); });
  }
  queue.changed.notify_one();
}

void PosixRedoFiles::Serve(Queue& queue) {
  SetThreadName("redo");
  for (;;) {
    std::unique_lock lock(mutex_);
    queue.changed.wait(lock, [&] { return ended_ || !queue.jobs.empty(); });
    if (ended_) return;
    const auto job = std::move(queue.jobs.front());
    queue.jobs.pop_front();
    lock.unlock();
    job();
  }
}

void PosixRedoFiles::EndJobs() {
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
  }
  for (Queue& queue : lanes_) {
    queue.changed.notify_one();
    if (queue.thread.joinable()) queue.thread.join();
  }
}

// The kernel gives a block device a new sequence number each time that it is attached. Without a
// boot id, no later process gets the same word.
std::string PosixRedoFiles::CacheId() {
  std::string id = FirstWordOf("/proc/sys/kernel/random/boot_id");
  if (id.empty()) id = absl::StrCat(::getpid(), "-", absl::ToUnixNanos(absl::Now()));
  struct stat info = {};
  if (::stat(directory_.c_str(), &info) != 0) return id;
  const auto device = absl::StrCat("/sys/dev/block/", major(info.st_dev), ":", minor(info.st_dev));
  const std::string disk = FirstWordOf(device + "/diskseq");
  return absl::StrCat(id, "-", disk.empty() ? FirstWordOf(device + "/../diskseq") : disk);
}

uint64_t PosixRedoFiles::RoomBytes() { return FreeSpaceOf(directory_).usable_bytes; }

absl::StatusOr<std::vector<std::string>> PosixRedoFiles::List() {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(PathOf(""), error), end; !error && at != end;
       at.increment(error))
    names.push_back(at->path().filename().string());
  if (error && error.value() != ENOENT) return RedoFailure("list", PathOf(""), error.value());
  return names;
}

absl::Status PosixRedoFiles::Read(const std::string& name, uint64_t offset, size_t size,
                                  std::string& out) {
  const OwnFd fd(::open(PathOf(name).c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd) return RedoFailure("open", PathOf(name));
  const size_t before = out.size();
  out.resize(before + size);
  const ssize_t read =
      Retrying([&] { return ::pread(fd.get(), &out[before], size, static_cast<off_t>(offset)); });
  if (read < 0) return RedoFailure("read", PathOf(name));
  out.resize(before + static_cast<size_t>(read));
  return absl::OkStatus();
}

absl::Status PosixRedoFiles::Append(const std::string& name, std::string_view bytes) {
  std::shared_ptr<OwnFd> file;
  if (std::lock_guard lock(mutex_); name == open_name_) file = open_;
  if (file == nullptr) {
    if (::mkdir(PathOf("").c_str(), 0700) != 0 && errno != EEXIST)
      return RedoFailure("create", PathOf(""));
    file = std::make_shared<OwnFd>(
        ::open(PathOf(name).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    if (!*file) return RedoFailure("open", PathOf(name));
    if (bytes.empty()) return absl::OkStatus();
    std::shared_ptr<OwnFd> former = file;
    std::lock_guard lock(mutex_);
    open_name_ = name;
    open_.swap(former);
  }
  while (!bytes.empty()) {
    const ssize_t done = Retrying([&] { return ::write(file->get(), bytes.data(), bytes.size()); });
    if (done < 0) return RedoFailure("write", PathOf(name));
    bytes.remove_prefix(static_cast<size_t>(done));
  }
  return absl::OkStatus();
}

absl::Status PosixRedoFiles::Rename(const std::string& from, const std::string& to) {
  const bool done = ::rename(PathOf(from).c_str(), PathOf(to).c_str()) == 0;
  return done ? absl::OkStatus() : RedoFailure("rename", PathOf(from));
}

absl::Status PosixRedoFiles::Remove(const std::string& name) {
  std::shared_ptr<OwnFd> file;  // While it is open, its space is not free.
  if (std::lock_guard lock(mutex_); name == open_name_) file.swap(open_);
  const bool done = ::unlink(PathOf(name).c_str()) == 0 || errno == ENOENT;
  return done ? absl::OkStatus() : RedoFailure("remove", PathOf(name));
}

absl::Status PosixRedoFiles::Flush(const std::string& name) {
  const absl::Status flushed = FlushPath(PathOf(name));
  return flushed.ok() && name.empty() ? FlushPath(directory_) : flushed;
}

}  // namespace troupe
