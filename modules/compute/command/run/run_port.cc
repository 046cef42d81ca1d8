#include "run_port.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "run_machines.h"
#include "run_process.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr int kFreePortTriesMax = 100;

// Returns a numeric address as LocalAddresses() writes it.
std::string Bracketed(const std::string& host) {
  return host.find(':') == host.npos ? host : absl::StrCat("[", host, "]");
}

void AppendAddressesOf(const std::string& name, std::vector<std::string>& out) {
  addrinfo* found = nullptr;
  if (::getaddrinfo(name.c_str(), nullptr, nullptr, &found) != 0) return;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    char host[NI_MAXHOST];
    if (::getnameinfo(entry->ai_addr, entry->ai_addrlen, host, sizeof host, nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      out.push_back(Bracketed(host));
    }
  }
  ::freeaddrinfo(found);
}

kj::AutoCloseFd BoundSocket(const std::string& host_and_port, int type) {
  const auto address = SocketAddress::Parse(host_and_port);
  if (!address.ok()) return nullptr;
  kj::AutoCloseFd socket(::socket(address->family(), type | SOCK_CLOEXEC, 0));
  if (::bind(socket, address->data(), address->size()) != 0) return nullptr;
  return socket;
}

}  // namespace

std::string OwnAddress(const std::string& name) {
  std::vector<std::string> ours = LocalAddresses(AF_INET);
  std::ranges::copy(LocalAddresses(AF_INET6), std::back_inserter(ours));
  std::vector<std::string> wanted;
  if (ours.size() > 1) AppendAddressesOf(name, wanted);
  // If the name has IPv4 and IPv6 addresses, IPv4 comes first, so that all machines choose the
  // same family.
  std::ranges::stable_partition(wanted, [](const std::string& host) { return host[0] != '['; });
  if (const char* connection = std::getenv("SSH_CONNECTION")) {
    // The client's address and port, then the server's address and port.
    const std::vector<std::string> words = absl::StrSplit(connection, ' ');
    if (words.size() == 4) wanted.push_back(Bracketed(words[2]));
  }
  return ChooseNodeAddress(ours, wanted);
}

absl::StatusOr<kj::AutoCloseFd> ReservePort(const std::string& host, int first, int last) {
  for (int i = 0; i < (first == 0 ? kFreePortTriesMax : last - first + 1); ++i) {
    auto socket = BoundSocket(absl::StrCat(host, ":", first == 0 ? 0 : first + i), SOCK_STREAM);
    if (socket == nullptr) continue;
    if (BoundSocket(SocketAddress::OfBound(socket).ToString(), SOCK_DGRAM) == nullptr) continue;
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    return socket;
  }
  return ErrnoFailure(absl::StrCat("found no free port at ", host,
                                   first == 0 ? "" : absl::StrCat(" from ", first, " to ", last)));
}

}  // namespace troupe
