// Finds the address and the port at which a node of `troupe run` will listen.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "kj/io.h"

namespace troupe {

// Returns the address of this machine at which other machines most likely reach it. `name` is the
// name by which the user knows this machine.
std::string OwnAddress(const std::string& name);

// Returns a bound TCP socket whose port is also free for UDP. The socket does not listen and has
// SO_REUSEADDR, so the node can listen on the port, but no other keeper can reserve it.
absl::StatusOr<kj::AutoCloseFd> ReservePort(const std::string& host, int first, int last);

}  // namespace troupe
