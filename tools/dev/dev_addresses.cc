#include "dev_addresses.h"

#include <sys/socket.h>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/os/own_fd.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

// Returns 0 or an errno.
int TryToBind(const SocketAddress& address, int type) {
  const OwnFd socket(::socket(address.family(), type | SOCK_CLOEXEC, 0));
  const int on = 1;  // As in a node, the closed connections of an earlier process do not count.
  if (type == SOCK_STREAM) ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  return ::bind(socket.get(), address.data(), address.size()) == 0 ? 0 : errno;
}

}  // namespace

std::vector<std::string> DevAddressesFrom(const std::string& first) {
  const auto parsed = SocketAddress::Parse(first);
  if (!parsed.ok() || parsed->family() == AF_UNIX || !IsLoopback(first)) return {};
  const std::string host = first.substr(0, first.rfind(':') + 1);
  int port = 0;
  if (!absl::SimpleAtoi(first.substr(host.size()), &port) || port < 1 || port + 2 > 65535)
    return {};
  return {absl::StrCat(host, port), absl::StrCat(host, port + 1), absl::StrCat(host, port + 2)};
}

void RequireFreeAddresses(const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
      const int error = TryToBind(*SocketAddress::Parse(address), type);
      if (error == 0) continue;
      throw Failed(
          absl::StrCat("dev: cannot listen at ", address, ": ", ErrnoText(error),
                       ". Choose three other ports, as with --listen 127.0.0.1:7200",
                       error == EADDRINUSE ? ", or stop the program that has this one" : ""));
    }
  }
}

}  // namespace troupe
