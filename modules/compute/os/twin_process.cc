#include "troupe/compute/os/twin_process.h"

#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <algorithm>
#include <cmath>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <vector>

#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

// This environment variable is set only in the child process. Its value is the file descriptor of
// the child's connection to the parent.
constexpr char kTwinVariable[] = "TROUPE_TWIN_CHANNEL";
constexpr timeval kTwinWaitLimit{0, 100'000};
// The buffer for a received message grows by at most this much at a time. So a corrupt length field
// cannot make this process allocate all its memory at once.
constexpr size_t kTwinChunkBytes = 64 << 20;

// Returns true if a system call that has failed should be repeated.
bool KeepWaitingForTwin(const TwinChannel::GiveUp& give_up) {
  return (errno == EAGAIN || errno == EINTR) && !give_up();
}

std::vector<std::string> OwnArguments() {
  std::vector<std::string> arguments;
  std::ifstream file("/proc/self/cmdline");
  for (std::string one; std::getline(file, one, '\0');) arguments.push_back(one);
  return arguments;
}

std::vector<char*> PointersTo(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

std::unique_ptr<TwinChannel> TwinChannel::ToParent() {
  const char* value = std::getenv(kTwinVariable);
  if (value == nullptr) return nullptr;
  const int fd = std::atoi(value);
  ::unsetenv(kTwinVariable);
  ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  // A Ctrl-C reaches both processes. The parent decides when the child ends.
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) std::signal(signal, [](int) {});
  return std::make_unique<TwinChannel>(fd);
}

TwinChannel::TwinChannel(int fd) : fd_(fd) {
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) {
    ::setsockopt(fd_, SOL_SOCKET, option, &kTwinWaitLimit, sizeof kTwinWaitLimit);
  }
}

TwinChannel::~TwinChannel() { ::close(fd_); }

bool TwinChannel::Send(std::initializer_list<std::string_view> messages, const GiveUp& give_up) {
  std::vector<uint64_t> sizes;
  sizes.reserve(messages.size());
  std::vector<iovec> parts;
  for (const std::string_view message : messages) {
    parts.push_back({&sizes.emplace_back(message.size()), sizeof(uint64_t)});
    parts.push_back({const_cast<char*>(message.data()), message.size()});
  }
  msghdr rest = {};
  rest.msg_iov = parts.data();
  rest.msg_iovlen = parts.size();
  while (rest.msg_iovlen > 0) {
    const ssize_t result = ::sendmsg(fd_, &rest, MSG_NOSIGNAL);
    if (result < 0 && !KeepWaitingForTwin(give_up)) return false;
    auto sent = static_cast<size_t>(std::max<ssize_t>(result, 0));
    for (; rest.msg_iovlen > 0 && sent >= rest.msg_iov->iov_len; --rest.msg_iovlen) {
      sent -= rest.msg_iov++->iov_len;
    }
    if (sent == 0) continue;
    rest.msg_iov->iov_base = static_cast<char*>(rest.msg_iov->iov_base) + sent;
    rest.msg_iov->iov_len -= sent;
  }
  return true;
}

std::optional<std::string> TwinChannel::Receive(const GiveUp& give_up) {
  uint64_t size = 0;
  if (!Read(reinterpret_cast<char*>(&size), sizeof size, give_up)) return std::nullopt;
  std::string message;
  while (message.size() < size) {
    const size_t have = message.size();
    message.resize(have + std::min<uint64_t>(size - have, kTwinChunkBytes));
    if (!Read(message.data() + have, message.size() - have, give_up)) return std::nullopt;
  }
  return message;
}

bool TwinChannel::Read(char* into, size_t size, const GiveUp& give_up) {
  while (size > 0) {
    size_t got = unread_.copy(into, size);
    unread_.remove_prefix(got);
    if (got == 0) {
      const bool direct = size >= sizeof buffer_;
      const ssize_t result =
          ::recv(fd_, direct ? into : buffer_, direct ? size : sizeof buffer_, 0);
      if (result == 0 || (result < 0 && !KeepWaitingForTwin(give_up))) return false;
      if (result > 0 && direct) got = static_cast<size_t>(result);
      if (result > 0 && !direct) unread_ = {buffer_, static_cast<size_t>(result)};
    }
    into += got;
    size -= got;
  }
  return true;
}

absl::StatusOr<std::unique_ptr<TwinProcess>> TwinProcess::Start() {
  int fds[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0) {
    return absl::UnavailableError(absl::StrCat("socketpair: ", ErrnoText(errno)));
  }
  OwnFd ours(fds[0]);
  const OwnFd theirs(fds[1]);
  std::vector<std::string> arguments = OwnArguments();
  std::vector<std::string> environment = {absl::StrCat(kTwinVariable, "=", theirs.get())};
  for (char** entry = environ; *entry != nullptr; ++entry) environment.push_back(*entry);

  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  // Duplicating a descriptor onto itself only clears its close-on-exec flag, so the child keeps it.
  ::posix_spawn_file_actions_adddup2(&actions, theirs.get(), theirs.get());
  pid_t pid = 0;
  const int error = ::posix_spawn(&pid, "/proc/self/exe", &actions, nullptr,
                                  PointersTo(arguments).data(), PointersTo(environment).data());
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return absl::UnavailableError(absl::StrCat("posix_spawn: ", ErrnoText(error)));
  return std::make_unique<TwinProcess>(pid, ours.release());
}

bool TwinProcess::ended() const {
  siginfo_t info{};
  return pid_ == 0 ||
         ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
         info.si_pid != 0;
}

std::string TwinProcess::End() {
  if (pid_ == 0) return "has ended";
  const int pid = std::exchange(pid_, 0);
  ::kill(pid, SIGKILL);  // Does not change the status of a process that is ending already.
  int status = 0;
  if (Retrying([&] { return ::waitpid(pid, &status, 0); }) < 0) return "has ended";
  if (!WIFSIGNALED(status)) return absl::StrCat("exited with code ", WEXITSTATUS(status));
  const char* name = ::sigabbrev_np(WTERMSIG(status));
  return name == nullptr ? absl::StrCat("got signal ", WTERMSIG(status))
                         : absl::StrCat("got SIG", name);
}

}  // namespace troupe
