// ShardAddresses(): how a question for whole shards reaches each of them.
//
// Pure.
#pragma once

#include <map>

#include "troupe/actors/names/actor_id.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns an actor for each shard that can have actors. Calls to it reach that shard, and it need
// not exist. Throws FAILED if the actors of a type are only on nodes that are down.
std::map<ShardId, ActorId> ShardAddresses(const ClusterState& map);

}  // namespace troupe
