// CountedPart(): by what the limits for one address tell peers apart.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

// Returns the whole IPv4 address of "host:port", or the first 64 bits of an IPv6 address, because
// one machine may have all addresses that begin with the same 64 bits.
std::string CountedPart(std::string_view peer_address);

}  // namespace troupe
