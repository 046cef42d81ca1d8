// Network: streams and datagrams between processes, either real (libuv) or simulated.
//
// Code above runtime/ works with both kinds. Addresses are text: "host:port" with a numeric IPv4 or
// bracketed IPv6 host, or "unix:/path". Resolve() turns names into addresses. Call all functions on
// the event loop that owns the Network.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "kj/async-io.h"
#include "kj/async.h"
#include "kj/debug.h"

namespace troupe {

class Encryption;  // Defined in tls/encryption.h.

// The result of an attempt to connect. Of the failures, only kRefused means that the remote side
// has answered.
enum class DialOutcome { kConnected, kRefused, kUnreachable, kTimedOut, kLocalFailure };

struct Dialed {
  DialOutcome outcome;
  kj::Own<kj::AsyncIoStream> stream;  // Null unless connected.
  std::string detail;                 // If dialing failed: an error message with the address.
};

// A stream on its way from one event loop of the process to another. Network::Detach() makes it,
// and Network::Attach() on the other loop takes it over. Dropping a DetachedStream closes the
// connection.
class DetachedStream {
 public:
  virtual ~DetachedStream() noexcept(false) = default;
};

// What the kernel reports about the delivery of bytes written to a stream. All fields are zero if
// the kernel does not report them, as for Unix sockets.
struct Delivery {
  uint64_t acknowledged = 0;  // Bytes acknowledged by the other machine so far.
  // How often the kernel has retransmitted the unacknowledged bytes since the last acknowledgement.
  // The pause doubles each time, so the third retransmission comes after more than a second.
  int retransmits = 0;
};

struct Accepted {
  kj::Own<kj::AsyncIoStream> stream;
  std::string peer_address;
};

// Which side of a connection this process is.
enum class Side : uint8_t { kDialed, kAccepted };

// An encrypted connection, and who is at its other end according to the certificate.
struct Encrypted {
  kj::Own<kj::AsyncIoStream> stream;
  std::string peer;      // The common name in the certificate.
  bool is_node = false;  // True if the certificate is one of a node (certificates.h).
};

// A listening socket; closed when dropped.
class Listener {
 public:
  virtual ~Listener() noexcept(false) = default;
  virtual kj::Promise<Accepted> Accept() = 0;
  // Returns the bound address. If the requested port was 0, the result has the port that the system
  // has chosen.
  virtual std::string address() const = 0;
  // Returns true while new connections cannot be accepted, because the process has no file
  // descriptors left or the system has no memory left.
  virtual bool IsExhausted() const { return false; }
};

struct Datagram {
  std::string from;
  std::vector<std::byte> bytes;
};

// What arrived at a datagram socket: a message or a refusal.
struct DatagramEvent {
  enum class Kind {
    kMessage,  // A datagram has arrived, and is in `datagram`.
    kRefused,  // The remote side answered "no such port" to a datagram sent to datagram.from.
  };
  Kind kind;
  Datagram datagram;
};

enum class SendOutcome { kSent, kLocalFailure, kUnreachable };

// A bound UDP socket; closed when dropped.
class DatagramSocket {
 public:
  virtual ~DatagramSocket() noexcept(false) = default;
  // Never blocks. If the kernel has no room, the datagram is dropped and the result is
  // kLocalFailure.
  virtual SendOutcome Send(std::string_view to, std::span<const std::byte> bytes) = 0;
  virtual kj::Promise<DatagramEvent> Receive() = 0;
  virtual std::string address() const = 0;
};

struct SocketEvents {
  bool readable = false;
  bool writable = false;
};

// Tells an observer again and again that a socket can be read or written, for as long as it can.
class SocketWatch {
 public:
  class Observer {
   public:
    // After an error, `events` has all wanted ones. The observer may destroy the watch.
    virtual void OnSocket(int socket, SocketEvents events) = 0;

   protected:
    ~Observer() = default;
  };

  virtual ~SocketWatch() noexcept(false) = default;
  virtual void Want(SocketEvents events) = 0;
};

class Network {
 public:
  virtual ~Network() noexcept(false) = default;

  // Connects to `address`. The promise never rejects: Dialed::outcome tells whether dialing failed.
  // After `limit` the outcome is kTimedOut.
  virtual kj::Promise<Dialed> Dial(std::string_view address, absl::Duration limit) = 0;

  // Errors: InvalidArgument (not an address), AlreadyExists (in use), PermissionDenied,
  // Unavailable. The message names the address.
  virtual absl::StatusOr<kj::Own<Listener>> Listen(std::string_view address) = 0;
  virtual absl::StatusOr<kj::Own<DatagramSocket>> Bind(std::string_view address) = 0;

  // Returns all addresses of "name:port", or of "dns:name", which is short for "name:7100". Returns
  // a numeric address as it is, and an empty list if the name cannot be resolved now. The promise
  // never rejects.
  virtual kj::Promise<std::vector<std::string>> Resolve(std::string name_and_port) = 0;

  // Removes a stream from this event loop, so that another loop of the process can take the stream
  // over with Attach(). No read or write of the stream may be under way. Unread bytes are not lost.
  virtual kj::Own<DetachedStream> Detach(kj::Own<kj::AsyncIoStream> stream) = 0;
  virtual kj::Own<kj::AsyncIoStream> Attach(kj::Own<DetachedStream> stream) = 0;

  // Returns true if this process has certificates. Then all its connections must be encrypted.
  virtual bool encrypts() const { return false; }
  // Returns the TLS of this event loop, or null if the network is simulated.
  virtual Encryption* encryption() { return nullptr; }
  // Encrypts a connection. Both sides must call this. Rejects if the other side has no certificate
  // that this process trusts. The side that has dialed accepts only the certificate of a node, not
  // that of a client.
  virtual kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream>, Side) {
    KJ_UNIMPLEMENTED("this network has no encryption");
  }

  // For libraries that open sockets by themselves. A simulated network has none. Destroy the watch
  // before the socket is closed.
  virtual bool has_sockets() const { return false; }
  virtual kj::Own<SocketWatch> Watch(int /*socket*/, SocketWatch::Observer&) {
    KJ_UNIMPLEMENTED("this network has no sockets");
  }

  virtual Delivery DeliveryOf(kj::AsyncIoStream& stream) = 0;
  // From now on, dropping `stream` ends its connection with a reset, and data that has not been
  // sent by then is lost.
  virtual void ResetWhenDropped(kj::AsyncIoStream& stream) = 0;
};

}  // namespace troupe
