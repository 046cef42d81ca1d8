// UvNetwork: the Network of one libuv loop, with TCP over IPv4 and IPv6, Unix sockets, UDP and name
// resolution.
//
// Threads: use a UvNetwork only on the event loop of its UvEventPort. The UvEventPort must outlive
// the network and everything that the network makes. Detach() and Attach() move streams to another
// loop. Each name is resolved on its own thread. Source: ip(7) for IP_RECVERR, which reports a
// refused datagram together with its destination.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "troupe/runtime/network.h"
#include "troupe/runtime/os/uv_event_port.h"
#include "troupe/runtime/tls/encryption.h"

namespace troupe {

class UvNetwork final : public Network {
 public:
  UvNetwork(UvEventPort& port, Security& security)
      : port_(port), encryption_(security, port.inbox()) {}
  Encryption* encryption() override { return &encryption_; }

  // The outcome tells whether the dial was refused, could not reach the address, or timed out.
  // kLocalFailure means that this side lacks something (descriptors, ports, memory, permission). If
  // the dialed port is on this machine and nobody listens there, the kernel may give the same port
  // to the dialing socket. The socket then connects to itself, which counts as refused.
  kj::Promise<Dialed> Dial(std::string_view address, absl::Duration limit) override;
  // If `address` is an old Unix socket file on which nobody listens any more, replaces the file.
  absl::StatusOr<kj::Own<Listener>> Listen(std::string_view address) override;
  absl::StatusOr<kj::Own<DatagramSocket>> Bind(std::string_view address) override;
  kj::Promise<std::vector<std::string>> Resolve(std::string name_and_port) override;
  // Accepts only streams made by a UvNetwork.
  kj::Own<DetachedStream> Detach(kj::Own<kj::AsyncIoStream> stream) override;
  kj::Own<kj::AsyncIoStream> Attach(kj::Own<DetachedStream> stream) override;
  bool encrypts() const override { return encryption_.on(); }
  kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream> stream, Side side) override {
    return encryption_.Encrypt(kj::mv(stream),
                               side == Side::kDialed ? TlsRole::kDials : TlsRole::kAccepts);
  }
  bool has_sockets() const override { return true; }
  kj::Own<SocketWatch> Watch(int socket, SocketWatch::Observer& observer) override;
  Delivery DeliveryOf(kj::AsyncIoStream& stream) override;
  void ResetWhenDropped(kj::AsyncIoStream& stream) override;

 private:
  UvEventPort& port_;
  Encryption encryption_;
};

}  // namespace troupe
