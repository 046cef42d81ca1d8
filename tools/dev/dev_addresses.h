// The addresses at which the nodes of `troupe dev` listen.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns `first` and the same host with the next two ports. Returns none unless `first` is a
// numeric loopback address that is followed by two ports.
std::vector<std::string> DevAddressesFrom(const std::string& first);

// Throws kj::Exception unless a node can listen at each address, by TCP and UDP. If the nodes found
// that out themselves, the others could meanwhile join the cluster that has the port.
void RequireFreeAddresses(const std::vector<std::string>& addresses);

}  // namespace troupe
