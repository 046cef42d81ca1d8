#include "troupe/runtime/counted_part.h"

#include <arpa/inet.h>

namespace troupe {

std::string CountedPart(std::string_view peer_address) {
  const bool is_v6 = peer_address.starts_with('[');
  const std::string host(is_v6 ? peer_address.substr(1, peer_address.find(']') - 1)
                               : peer_address.substr(0, peer_address.rfind(':')));
  in6_addr address;
  if (!is_v6 || inet_pton(AF_INET6, host.c_str(), &address) != 1) return host;
  return std::string(reinterpret_cast<const char*>(&address), 8);
}

}  // namespace troupe
