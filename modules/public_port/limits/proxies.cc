#include "troupe/public_port/limits/proxies.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// Reads an address with or without a port. Maps IPv4 to IPv6.
std::optional<in6_addr> IpIn(std::string_view text) {
  std::string host(text);
  absl::StripAsciiWhitespace(&host);
  if (host.starts_with('[')) host = host.substr(1, host.find(']') - 1);
  if (std::ranges::count(host, ':') < 2) {
    if (host.find('.') == host.npos) return std::nullopt;
    host = "::ffff:" + host.substr(0, host.find(':'));
  }
  in6_addr ip;
  if (inet_pton(AF_INET6, host.c_str(), &ip) != 1) return std::nullopt;
  return ip;
}

absl::uint128 NumberOf(const in6_addr& ip) {
  absl::uint128 out = 0;
  for (const unsigned byte : ip.s6_addr) out = out << 8 | byte;
  return out;
}

std::string PeerText(const in6_addr& ip) {
  char text[INET6_ADDRSTRLEN];
  if (const uint8_t* const v4 = ip.s6_addr + 12; IN6_IS_ADDR_V4MAPPED(&ip))
    return absl::StrCat(+v4[0], ".", +v4[1], ".", +v4[2], ".", +v4[3]);
  return std::string("[") + inet_ntop(AF_INET6, &ip, text, sizeof text) + "]";
}

std::string AddressOfOwner(in6_addr ip) {
  if (IN6_IS_ADDR_V4MAPPED(&ip)) return PeerText(ip);
  std::fill_n(ip.s6_addr + 8, 8, 0);
  char text[INET6_ADDRSTRLEN];
  return std::string(inet_ntop(AF_INET6, &ip, text, sizeof text)) + "/64";
}

}  // namespace

std::optional<Proxies::Range> Proxies::Parse(const std::string& text) {
  const size_t slash = text.find('/');
  const auto ip = IpIn(text.substr(0, slash));
  const int all = std::ranges::count(text, ':') < 2 ? 32 : 128;
  int bits = all;
  if (slash != text.npos && !absl::SimpleAtoi(text.substr(slash + 1), &bits)) return std::nullopt;
  if (!ip || bits < 0 || bits > all) return std::nullopt;
  const absl::uint128 hosts = bits == all ? 0 : absl::Uint128Max() >> (128 - all + bits);
  return Range{NumberOf(*ip) & ~hosts, NumberOf(*ip) | hosts};
}

Proxies::Proxies(const std::vector<std::string>& networks) {
  for (const std::string& text : networks) {
    if (const auto range = Parse(text)) ranges_.push_back(*range);
  }
}

bool Proxies::Has(std::string_view peer) const {
  if (ranges_.empty()) return false;
  const auto ip = IpIn(peer);
  return ip && std::ranges::any_of(ranges_, [number = NumberOf(*ip)](const Range& range) {
           return range.first <= number && number <= range.last;
         });
}

std::string Proxies::ClientOf(std::string_view peer, std::string_view forwarded_for) const {
  std::string client(peer);
  while (Has(client)) {
    const size_t last = forwarded_for.rfind(',') + 1;
    const auto ip = IpIn(forwarded_for.substr(last));
    if (!ip) break;
    client = PeerText(*ip);
    forwarded_for = forwarded_for.substr(0, last == 0 ? 0 : last - 1);
  }
  const auto ip = IpIn(client);
  return ip ? AddressOfOwner(*ip) : client;
}

}  // namespace troupe
