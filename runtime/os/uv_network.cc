#include "troupe/runtime/os/uv_network.h"

#include <linux/tcp.h>  // tcp_info in netinet/tcp.h has no tcpi_bytes_acked.
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/os/uv_sockets.h"
#include "troupe/runtime/os/uv_stream.h"

namespace troupe {

namespace {

class DetachedFd final : public DetachedStream {
 public:
  explicit DetachedFd(OwnFd fd) : fd(std::move(fd)) {}
  OwnFd fd;
};

class UvSocketWatch final : public SocketWatch, private FdWatcher::Observer {
 public:
  UvSocketWatch(UvEventPort& port, int socket, SocketWatch::Observer& observer)
      : socket_(socket), observer_(observer), watcher_(port, socket, *this) {}

 private:
  void Want(SocketEvents events) override {
    wanted_ = (events.readable ? FdWatcher::kReadable : FdWatcher::kNone) |
              (events.writable ? FdWatcher::kWritable : FdWatcher::kNone);
    watcher_.Watch(wanted_);
  }
  void OnFdReady(unsigned events) override {
    watcher_.Watch(wanted_);  // An error has ended the watch, but bytes may be left to read.
    observer_.OnSocket(socket_, {.readable = (events & FdWatcher::kReadable) != 0,
                                 .writable = (events & FdWatcher::kWritable) != 0});
  }

  const int socket_;
  SocketWatch::Observer& observer_;
  unsigned wanted_ = FdWatcher::kNone;
  FdWatcher watcher_;
};

}  // namespace

absl::Status OpenFailure(const char* doing, std::string_view address, int error) {
  std::string text = absl::StrCat(doing, " ", std::string(address), ": ", ErrnoText(error));
  switch (error) {
    case EADDRINUSE:
      return absl::AlreadyExistsError(text);
    case EACCES:
    case EPERM:
      return absl::PermissionDeniedError(text);
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT:
    case ENOENT:
    case ENOTDIR:
      return absl::InvalidArgumentError(text);
    default:
      return absl::UnavailableError(text);
  }
}

kj::Promise<Dialed> UvNetwork::Dial(std::string_view address, absl::Duration limit) {
  return UvDial(port_, address, limit);
}

absl::StatusOr<kj::Own<Listener>> UvNetwork::Listen(std::string_view address) {
  return UvListen(port_, address);
}

absl::StatusOr<kj::Own<DatagramSocket>> UvNetwork::Bind(std::string_view address) {
  return UvBind(port_, address);
}

kj::Promise<std::vector<std::string>> UvNetwork::Resolve(std::string name_and_port) {
  return UvResolve(port_, std::move(name_and_port));
}

kj::Own<SocketWatch> UvNetwork::Watch(int socket, SocketWatch::Observer& observer) {
  return kj::heap<UvSocketWatch>(port_, socket, observer);
}

kj::Own<DetachedStream> UvNetwork::Detach(kj::Own<kj::AsyncIoStream> stream) {
  auto* ours = dynamic_cast<UvStream*>(stream.get());
  KJ_REQUIRE(ours != nullptr, "only a stream of this network can move to another event loop");
  return kj::heap<DetachedFd>(ours->Release());
}

kj::Own<kj::AsyncIoStream> UvNetwork::Attach(kj::Own<DetachedStream> stream) {
  auto* ours = dynamic_cast<DetachedFd*>(stream.get());
  KJ_REQUIRE(ours != nullptr, "the stream was detached from another kind of network");
  return kj::heap<UvStream>(port_, std::move(ours->fd));
}

// Returns what the kernel knows about the delivery of the stream's bytes. `retransmits` counts
// retransmissions, and also unanswered TCP zero-window probes. A slow reader does not raise that
// count, because a live peer answers the probes even while it reads nothing.
Delivery UvNetwork::DeliveryOf(kj::AsyncIoStream& stream) {
  int fd = -1;
  KJ_IF_MAYBE (known, stream.getFd()) fd = *known;
  tcp_info info = {};
  socklen_t size = sizeof info;
  if (fd < 0 || ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
  return {info.tcpi_bytes_acked, std::max(info.tcpi_retransmits, info.tcpi_probes)};
}

void UvNetwork::ResetWhenDropped(kj::AsyncIoStream& stream) {
  const linger at_once{1, 0};
  KJ_IF_MAYBE (fd, stream.getFd()) {
    ::setsockopt(*fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  }
}

}  // namespace troupe
