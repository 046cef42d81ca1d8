#include "troupe/runtime/os/process_watch.h"

#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <fstream>
#include <iterator>
#include <limits>
#include <locale>
#include <sstream>
#include <string>
#include <utility>

#include "troupe/runtime/fnv.h"
#include "troupe/runtime/os/fd_watcher.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {

namespace {

std::string ReadText(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Returns the process's start time in clock ticks after boot, or 0 if there is no such process.
uint64_t StartTime(int64_t pid) {
  std::string stat = ReadText(absl::StrCat("/proc/", pid, "/stat"));
  // The second field is the program's name in parentheses. The name may contain blanks and
  // parentheses.
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string::npos) return 0;
  std::istringstream fields(stat.substr(name_end + 1));
  fields.imbue(std::locale::classic());
  std::string skipped;
  for (int field = 3; field < 22; ++field) fields >> skipped;
  uint64_t start_time = 0;
  fields >> start_time;
  return start_time;
}

uint64_t HashOfBootId() {
  const std::string text = ReadText("/proc/sys/kernel/random/boot_id");
  return text.empty() ? 0 : Fnv1a(text);
}

uint64_t OwnPidNamespace() {
  struct stat info = {};
  return ::stat("/proc/self/ns/pid", &info) == 0 ? info.st_ino : 0;
}

class ExitOp final : public FdWatcher::Observer {
 public:
  ExitOp(kj::PromiseFulfiller<void>& result, UvEventPort& port, OwnFd pidfd)
      : result_(result),
        fd_(std::move(pidfd)),
        watcher_(kj::heap<FdWatcher>(port, fd_.get(), *this)) {
    watcher_->Watch(FdWatcher::kReadable);
  }
  ~ExitOp() noexcept(false) { watcher_ = nullptr; }

 private:
  void OnFdReady(unsigned) override {
    watcher_->Watch(FdWatcher::kNone);
    result_.fulfill();
  }

  kj::PromiseFulfiller<void>& result_;
  OwnFd fd_;
  kj::Own<FdWatcher> watcher_;
};

}  // namespace

ProcessIdentity OwnProcess() {
  thread_local ProcessIdentity
      own;  // Cached, because it is needed for each cluster map and is read from three files.
  if (own.pid != ::getpid() || own.start_time == 0 || own.boot_id_hash == 0) {
    own = {::getpid(), StartTime(::getpid()), OwnPidNamespace(), HashOfBootId()};
  }
  return own;
}

std::optional<kj::Promise<void>> WatchProcessExit(UvEventPort& port,
                                                  const ProcessIdentity& process) {
  if (process.pid <= 0 || process.pid > std::numeric_limits<pid_t>::max() ||
      process.start_time == 0 || process.boot_id_hash == 0 || process.pid_namespace == 0 ||
      process.boot_id_hash != HashOfBootId() || process.pid_namespace != OwnPidNamespace()) {
    return std::nullopt;
  }
  OwnFd pidfd(static_cast<int>(::syscall(SYS_pidfd_open, static_cast<pid_t>(process.pid), 0)));
  if (!pidfd) return std::nullopt;
  // The pid may belong to a newer process by now. The start time, read after the pidfd was opened,
  // tells which process it is.
  if (StartTime(process.pid) != process.start_time) return std::nullopt;
  return kj::newAdaptedPromise<void, ExitOp>(port, std::move(pidfd));
}

}  // namespace troupe
