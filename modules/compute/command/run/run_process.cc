#include "run_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr size_t kPipeReadBytes = 65536;
// LineReader::Finish() reads at most this many times, which is enough to empty a full pipe or
// terminal. Any further bytes come from a process that the child has left behind.
constexpr int kLastReadsMax = 32;

struct PipeEnds {
  bool Open() {
    int ends[2];
    return ::pipe2(ends, O_CLOEXEC) == 0 && Own(ends);
  }
  bool OpenAsSocket() {
    int ends[2];
    return ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 && Own(ends);
  }
  bool OpenAsTerminal() {
    read = kj::AutoCloseFd(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
    if (read.get() < 0 || ::unlockpt(read) != 0) return false;
    write = kj::AutoCloseFd(::ioctl(read, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC));
    termios mode;
    if (::tcgetattr(write, &mode) != 0) return false;
    ::cfmakeraw(&mode);
    return ::tcsetattr(write, TCSANOW, &mode) == 0;
  }
  bool Own(const int* ends) {
    read = kj::AutoCloseFd(ends[0]);
    write = kj::AutoCloseFd(ends[1]);
    return true;
  }
  kj::AutoCloseFd read;
  kj::AutoCloseFd write;
};

// Runs in the new process, so it must not allocate memory. Returns only after an error.
void BecomeProgram(char* const* arguments, const std::array<int, 3>& streams, pid_t dies_with) {
  // Not setsid(): Linux shares the cores among sessions first (sched(7), autogroups), so ranks of
  // different nodes could not yield to each other, and `nice` would have no effect.
  ::setpgid(0, 0);
  ::ioctl(::open("/dev/tty", O_RDONLY | O_CLOEXEC), TIOCNOTTY);
  if (dies_with != 0 && (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != dies_with))
    return;
  for (int signal : {SIGPIPE, SIGINT, SIGTERM, SIGHUP}) std::signal(signal, SIG_DFL);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (int fd = 0; fd < 3; ++fd) {
    if (::dup2(streams[static_cast<size_t>(fd)], fd) < 0) return;
  }
  ::execvp(arguments[0], arguments);
}

absl::Status CannotStart(const std::string& program, int error) {
  const bool searched = error == ENOENT && program.find('/') == program.npos;
  return absl::UnavailableError(absl::StrCat("cannot start ", program, ": ", std::strerror(error),
                                             searched ? " (searched in PATH)" : ""));
}

}  // namespace

bool LineReader::ReadSome(Take take) {
  char bytes[kPipeReadBytes];
  const ssize_t count = ::read(fd(), bytes, sizeof bytes);
  if (count <= 0) return count < 0 && (errno == EINTR || errno == EAGAIN);
  unfinished_.append(bytes, static_cast<size_t>(count));
  std::string_view rest = unfinished_;
  while (true) {
    const size_t end = rest.substr(0, line_bytes_max_).find('\n');
    if (end == rest.npos && rest.size() <= line_bytes_max_) break;
    const size_t size = end == rest.npos ? line_bytes_max_ : end + 1;
    take(rest.substr(0, size));
    rest.remove_prefix(size);
  }
  unfinished_.erase(0, unfinished_.size() - rest.size());
  return true;
}

void LineReader::Read(Take take) {
  if (!ReadSome(take)) Finish(take);
}

void LineReader::Finish(Take take) {
  pollfd ready{fd(), POLLIN, 0};
  for (int i = 0; i<kLastReadsMax&& ::poll(&ready, 1, 0)> 0 && ReadSome(take); ++i) {
  }
  TakeUnfinished(take);
  pipe_ = nullptr;
}

void LineReader::TakeUnfinished(Take take) {
  if (has_unfinished()) take(std::exchange(unfinished_, ""));
}

absl::StatusOr<StartedProcess> StartProcess(const std::vector<std::string>& command,
                                            ChildRole role) {
  std::vector<char*> arguments;
  for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  PipeEnds input, output, errors, failure;
  const bool is_node = role != ChildRole::kKeeper;
  const bool opened =
      (is_node ? input.OpenAsSocket() : input.Open()) &&
      ((role == ChildRole::kNodeOfMpi && output.OpenAsTerminal()) || output.Open()) &&
      errors.Open() && failure.Open();
  const pid_t dies_with = is_node ? ::getpid() : 0;
  const pid_t pid = opened ? ::fork() : -1;
  if (pid < 0) return CannotStart(command.front(), errno);
  int error = 0;
  if (pid == 0) {
    BecomeProgram(arguments.data(), {input.read, output.write, errors.write}, dies_with);
    error = errno;
    WriteAll(failure.write, {reinterpret_cast<const char*>(&error), sizeof error});
    ::_exit(127);
  }
  // Waits until the child has called exec. If exec fails, the child writes its errno to this pipe.
  // If exec succeeds, the pipe closes, and the read returns no bytes.
  failure.write = nullptr;
  Retrying([&] { return ::read(failure.read, &error, sizeof error); });
  if (error != 0) {
    EndProcess(pid);
    return CannotStart(command.front(), error);
  }
  return StartedProcess{pid, kj::mv(input.write), kj::mv(output.read), kj::mv(errors.read)};
}

std::vector<pid_t> ChildrenOf(pid_t parent) {
  std::vector<pid_t> children;
  std::error_code gone;
  std::filesystem::directory_iterator thread(absl::StrCat("/proc/", parent, "/task"), gone), end;
  for (; thread != end; thread.increment(gone)) {
    std::ifstream list(thread->path() / "children");
    for (pid_t child; list >> child;) children.push_back(child);
  }
  return children;
}

void EndOwnChildren() {
  while (true) {
    std::vector<pid_t> killed = ChildrenOf(::getpid());
    std::erase_if(killed, [](pid_t child) { return ::kill(child, SIGKILL) != 0; });
    if (killed.empty()) return;
    for (const pid_t child : killed) EndProcess(child);
  }
}

std::string OwnPath() {
  std::error_code unknown;
  return std::filesystem::read_symlink("/proc/self/exe", unknown);
}

absl::Status ErrnoFailure(const std::string& what) {
  return absl::UnavailableError(absl::StrCat(what, ": ", std::strerror(errno)));
}

bool WriteAll(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno == EAGAIN) {
      pollfd room{fd, POLLOUT, 0};
      ::poll(&room, 1, -1);
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

}  // namespace troupe
