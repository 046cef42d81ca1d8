#include <time.h>  // Must come before errqueue.h, which needs timespec.

#include <linux/errqueue.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/os/fd_watcher.h"
#include "troupe/runtime/os/uv_sockets.h"

namespace troupe {

namespace {

constexpr size_t kReceiveBytes = 65536;  // Larger than any UDP datagram.

class UvDatagramSocket final : public DatagramSocket, public FdWatcher::Observer {
 public:
  UvDatagramSocket(UvEventPort& port, OwnFd fd)
      : fd_(std::move(fd)),
        bound_(SocketAddress::OfBound(fd_.get())),
        buffer_(kReceiveBytes),
        watcher_(kj::heap<FdWatcher>(port, fd_.get(), *this)) {}
  ~UvDatagramSocket() noexcept(false);

  SendOutcome Send(std::string_view to, std::span<const std::byte> bytes) override;
  kj::Promise<DatagramEvent> Receive() override;
  std::string address() const override { return bound_.ToString(); }

 private:
  class ReceiveOp;
  std::optional<DatagramEvent> Next();
  std::optional<DatagramEvent> NextError();
  void OnFdReady(unsigned events) override;

  OwnFd fd_;
  const SocketAddress bound_;
  std::vector<std::byte> buffer_;
  kj::Own<FdWatcher> watcher_;
  ReceiveOp* receiver_ = nullptr;
  bool error_seen_ = false;  // True if the socket's error queue may have entries.
};

class UvDatagramSocket::ReceiveOp {
 public:
  ReceiveOp(kj::PromiseFulfiller<DatagramEvent>& result, UvDatagramSocket& socket)
      : result(result), socket_(&socket) {
    socket.receiver_ = this;
  }
  ~ReceiveOp() {
    if (socket_ != nullptr) socket_->receiver_ = nullptr;
  }
  void Detach() {
    socket_->receiver_ = nullptr;
    socket_ = nullptr;
  }
  kj::PromiseFulfiller<DatagramEvent>& result;

 private:
  UvDatagramSocket* socket_;
};

UvDatagramSocket::~UvDatagramSocket() noexcept(false) {
  watcher_ = nullptr;
  if (ReceiveOp* op = receiver_) {
    op->Detach();
    op->result.reject(Disconnected("datagram socket dropped while receiving", ECANCELED));
  }
}

// Returns true if `error` from a send may really be about an earlier datagram. When a datagram
// cannot be delivered, the kernel may report that by failing the next send on the socket.
bool IsOfEarlierDatagram(int error) {
  return error == ECONNREFUSED || error == EHOSTUNREACH || error == ENETUNREACH ||
         error == EPROTO || error == EHOSTDOWN;
}

SendOutcome UvDatagramSocket::Send(std::string_view to, std::span<const std::byte> bytes) {
  absl::StatusOr<SocketAddress> parsed = SocketAddress::Parse(to);
  if (!parsed.ok()) return SendOutcome::kLocalFailure;
  const SocketAddress address = bound_.family() == AF_INET6 ? parsed->MappedToV6() : *parsed;
  if (address.family() != bound_.family()) return SendOutcome::kLocalFailure;
  int error = 0;
  for (int attempt = 0; attempt < 4; ++attempt) {
    ssize_t n = Retrying([&] {
      return ::sendto(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
                      address.data(), address.size());
    });
    if (n >= 0) return SendOutcome::kSent;
    error = errno;
    // EPERM: a firewall on this machine has dropped the datagram. It counts as sent, like a
    // datagram that is dropped somewhere on its way.
    if (error == EPERM) return SendOutcome::kSent;
    error_seen_ = true;
    if (!IsOfEarlierDatagram(error)) return SendOutcome::kLocalFailure;
  }
  return error == ECONNREFUSED ? SendOutcome::kLocalFailure : SendOutcome::kUnreachable;
}

kj::Promise<DatagramEvent> UvDatagramSocket::Receive() {
  KJ_REQUIRE(receiver_ == nullptr, "Receive() was called before the previous Receive() had ended");
  if (std::optional<DatagramEvent> event = Next()) return kj::mv(*event);
  watcher_->Watch(FdWatcher::kReadable);
  return kj::newAdaptedPromise<DatagramEvent, ReceiveOp>(*this);
}

std::optional<DatagramEvent> UvDatagramSocket::Next() {
  while (true) {
    if (std::exchange(error_seen_, false)) {
      if (std::optional<DatagramEvent> refused = NextError()) return refused;
    }
    sockaddr_storage from = {};
    socklen_t size = sizeof from;
    ssize_t n = Retrying([&] {
      return ::recvfrom(fd_.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT,
                        reinterpret_cast<sockaddr*>(&from), &size);
    });
    if (n >= 0) {
      return DatagramEvent{DatagramEvent::Kind::kMessage,
                           {SocketAddress(reinterpret_cast<sockaddr*>(&from), size).ToString(),
                            {buffer_.begin(), buffer_.begin() + n}}};
    }
    // EAGAIN means that no datagram waits. Other errors are about datagrams that this socket has
    // sent. The kernel returns such an error once, in place of a datagram, and keeps the details in
    // the socket's error queue.
    if (errno == EAGAIN) return NextError();
    error_seen_ = true;
  }
}

// Looks in the socket's error queue for the next datagram that the other machine has refused.
// Drops entries about other errors. Returns nullopt if there is no refused datagram.
std::optional<DatagramEvent> UvDatagramSocket::NextError() {
  while (true) {
    sockaddr_storage destination = {};
    alignas(cmsghdr) char control[512];
    iovec part{buffer_.data(), buffer_.size()};
    msghdr message = {};
    message.msg_name = &destination;
    message.msg_namelen = sizeof destination;
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    if (Retrying([&] { return ::recvmsg(fd_.get(), &message, MSG_ERRQUEUE | MSG_DONTWAIT); }) < 0) {
      return std::nullopt;
    }
    for (cmsghdr* c = CMSG_FIRSTHDR(&message); c != nullptr; c = CMSG_NXTHDR(&message, c)) {
      const bool is_error = (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_RECVERR) ||
                            (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_RECVERR);
      if (!is_error) continue;
      const auto* error = reinterpret_cast<const sock_extended_err*>(CMSG_DATA(c));
      const bool remote =
          error->ee_origin == SO_EE_ORIGIN_ICMP || error->ee_origin == SO_EE_ORIGIN_ICMP6;
      if (error->ee_errno != ECONNREFUSED || !remote) continue;
      SocketAddress to(reinterpret_cast<sockaddr*>(&destination), message.msg_namelen);
      error_seen_ = true;  // The error queue may have more entries.
      return DatagramEvent{DatagramEvent::Kind::kRefused, {to.ToString(), {}}};
    }
  }
}

void UvDatagramSocket::OnFdReady(unsigned) {
  if (receiver_ == nullptr) return watcher_->Watch(FdWatcher::kNone);
  if (std::optional<DatagramEvent> event = Next()) {
    ReceiveOp* op = receiver_;
    op->Detach();
    op->result.fulfill(kj::mv(*event));
  }
  // Starts the watch again, because an error may have ended it.
  watcher_->Watch(FdWatcher::kReadable);
}

}  // namespace

absl::StatusOr<kj::Own<DatagramSocket>> UvBind(UvEventPort& port, std::string_view text) {
  absl::StatusOr<SocketAddress> address = SocketAddress::Parse(text);
  if (!address.ok()) return address.status();
  if (address->family() == AF_UNIX) {
    return absl::InvalidArgumentError(
        absl::StrCat("datagrams need host:port, got ", std::string(text)));
  }
  OwnFd fd(::socket(address->family(), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd) return OpenFailure("bind", text, errno);
  const int on = 1;
  // An IPv6 socket needs both options, because it can send to IPv4 addresses, too.
  ::setsockopt(fd.get(), IPPROTO_IP, IP_RECVERR, &on, sizeof on);
  if (address->family() == AF_INET6) {
    ::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on);
  }
  if (::bind(fd.get(), address->data(), address->size()) != 0)
    return OpenFailure("bind", text, errno);
  return kj::Own<DatagramSocket>(kj::heap<UvDatagramSocket>(port, std::move(fd)));
}

}  // namespace troupe
