// What a participant makes of the ids and names in the messages of a transaction, none of which it
// believes.
//
// Pure.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/actors/calls/call.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns a number for the credentials of a client, or 0 if an actor has made the call.
uint64_t OwnerOfRun(const CallHeader& call);

// Returns the id under which the participants know the run that `call` names `said`. No client can
// name the run of an actor, or of a client with other credentials.
Id128 BoundRunId(const Id128& said, const CallHeader& call);

// Returns why a letter for this participant might wait for ever, or an empty string.
std::string WhyNoParticipant(const ActorId& actor, const ClusterState& map);

}  // namespace troupe
