// SocketAddress: the binary form of "host:port" (numeric IPv4, bracketed IPv6) or "unix:/path".
//
// A SocketAddress can be copied and compared. To resolve names, use Network::Resolve().
#pragma once

#include <sys/socket.h>

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

class SocketAddress {
 public:
  // Errors: InvalidArgument, with `text` in the message.
  static absl::StatusOr<SocketAddress> Parse(std::string_view text);
  static SocketAddress OfBound(int fd);  // The address that getsockname() returns.
  static SocketAddress OfPeer(int fd);   // The address that getpeername() returns; empty if none.

  SocketAddress() = default;
  SocketAddress(const sockaddr* address, socklen_t size);

  int family() const { return storage_.ss_family; }
  const sockaddr* data() const { return reinterpret_cast<const sockaddr*>(&storage_); }
  socklen_t size() const { return size_; }
  std::string_view path() const;  // The path of a Unix address; empty if it has none.

  // Returns an IPv4 address in the form that an IPv6 socket can send to, and other addresses
  // unchanged.
  SocketAddress MappedToV6() const;

  // Returns the address as text, in the form that Parse() reads. An IPv4 address mapped to IPv6 is
  // shown as plain IPv4.
  std::string ToString() const;

  friend bool operator==(const SocketAddress& a, const SocketAddress& b);

 private:
  sockaddr_storage storage_ = {};
  socklen_t size_ = 0;
};

// Returns "name:7100" for "dns:name", "name:port" for "dns:name:port", and any other text
// unchanged.
std::string WithoutDnsPrefix(std::string name);

// Returns true if a numeric address, host:port or [host]:port, can be reached only from this
// machine.
bool IsLoopback(const std::string& address);

// Returns the part of "host:port" by which limits for each address tell peers apart. That is a
// whole IPv4 address, or the first 64 bits of an IPv6 address, because one machine may have all
// addresses that begin with the same 64 bits.
std::string CountedPart(std::string_view peer_address);

// Returns the addresses of this machine's network interfaces, in numeric form and without a port.
// Leaves out interfaces that are down, loopback addresses, and link-local addresses. `family` is
// AF_INET or AF_INET6. IPv6 addresses are in brackets. Returns an empty list on failure. Threads:
// any.
std::vector<std::string> LocalAddresses(int family);

}  // namespace troupe
