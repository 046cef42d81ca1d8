// The actor of a team: decides where the ranks run, when they start again, and which step is saved
// (team.capnp).
#pragma once

#include "troupe/actors/registry.h"

namespace troupe {

void HostTeams(Registry& registry);

}  // namespace troupe
