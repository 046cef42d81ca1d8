// Calls with fields that only a newer program has. This program neither runs a method with such
// parameters, nor lets one read such results. Its shard looks for a primary with the newer program
// instead (docs/protocol.md P6.8).
//
// For one event loop only.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/rpc/payload.h"

namespace troupe {

struct CalledMethod {
  uint64_t type = 0;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
};

// How often a wait for a newer program checks whether any node still has that program.
inline constexpr absl::Duration kNewerResultsAgain = absl::Milliseconds(250);

// Returns true if this node hosts `type`, and another member has a newer schema of it.
bool IsOutdated(const ActorSelf& self, uint64_t type);

// Returns why `self` must not read these results now, or "". In the first case, it also starts the
// search for another primary. Results wait only while this node is outdated for the called type.
std::string HoldNewerResults(ActorSelf& self, const CalledMethod& method, const Payload& results);

// Returns why `self` must not run this method with these parameters, or "". In the first case, it
// also starts the search for another primary.
std::string HoldNewerParams(ActorSelf& self, const MethodInfo& method, const Payload& params);

}  // namespace troupe
