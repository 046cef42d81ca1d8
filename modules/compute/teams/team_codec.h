// Converts the types of team_state.h to the structs of team.capnp, and back.
#pragma once

#include "teams/team.troupe.h"
#include "troupe/compute/teams/team_state.h"

namespace troupe {

// Who reads a TeamRecord. Nodes and clients get only the parts that they need.
enum class RecordFor : uint8_t { kActor, kNode, kClient };

void WriteTeam(const TeamState& team, RecordFor reader, compute::TeamRecord::Builder out);
TeamState ReadTeam(compute::TeamRecord::Reader in);
void WriteNews(const NodeNews& news, compute::NodeNews::Builder out);
NodeNews ReadNews(compute::NodeNews::Reader in);

}  // namespace troupe
