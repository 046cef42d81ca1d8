#include "troupe/compute/os/twin_process.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <vector>

namespace troupe {
namespace {

// This environment variable is set only in the child process. Its value is the file descriptor of
// the child's connection to the parent.
constexpr char kTwinVariable[] = "TROUPE_TWIN_CHANNEL";
constexpr timeval kTwinWaitLimit{0, 100'000};
// A corrupt length field must not make this process allocate all its memory at once.
constexpr size_t kTwinReservedBytesMax = 64 << 20;
constexpr size_t kTwinChunkBytes = 128 << 10;  // Is still in the cache when the kernel fills it.

// Returns true if a system call that has failed should be retried.
bool KeepWaitingForTwin(const TwinChannel::GiveUp& give_up) {
  return (errno == EAGAIN || errno == EINTR) && !give_up();
}

}  // namespace

std::unique_ptr<TwinChannel> TwinChannel::ToParent() {
  const char* value = std::getenv(kTwinVariable);
  if (value == nullptr) return nullptr;
  const int fd = std::atoi(value);
  ::unsetenv(kTwinVariable);
  ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  // A signal by name reaches both processes. The parent decides when the child ends.
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) std::signal(signal, [](int) {});
  return std::make_unique<TwinChannel>(fd);
}

TwinChannel::TwinChannel(int fd) : fd_(fd) {
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) {
    ::setsockopt(fd_, SOL_SOCKET, option, &kTwinWaitLimit, sizeof kTwinWaitLimit);
  }
}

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
  message.reserve(std::min<uint64_t>(size, kTwinReservedBytesMax));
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
  auto child = ChildProcess::Start({kOwnProgram, OwnArguments(), kTwinVariable, SOCK_STREAM});
  if (!child.ok()) return child.status();
  return std::make_unique<TwinProcess>(*std::move(child));
}

std::string TwinProcess::End() {
  if (!ended()) ::kill(child_->pid(), kTwinExitSignal);
  for (int ms = 0; ms < kTwinExitLimitMs && !ended(); ++ms) ::usleep(1000);
  return HowItEnded(child_->End());
}

}  // namespace troupe
