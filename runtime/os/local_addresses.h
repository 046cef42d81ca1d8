// LocalAddresses: the addresses at which other machines may reach this one.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the addresses of this machine's network interfaces, in numeric form and without a port.
// Leaves out interfaces that are down, loopback addresses, and link-local addresses. `family` is
// AF_INET or AF_INET6. IPv6 addresses are in brackets. Returns an empty list on failure. Threads:
// any.
std::vector<std::string> LocalAddresses(int family);

}  // namespace troupe
