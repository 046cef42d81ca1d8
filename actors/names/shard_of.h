// ShardOf() finds the shard of an actor by the cluster map, and ShardAddresses() an actor of each
// shard. Pure.
#pragma once

#include <map>

#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/names/actor_view.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns the actor's shard. Actor types with different roles (such as "gpu") have separate shards.
// Within a role, types that are kept in different ways have separate shards (docs/protocol.md
// P3.17). If the map does not know the type, returns a shard of the first role. A call then goes to
// the node with this shard. This node may have a newer map that knows the type. Otherwise, it
// answers that nobody hosts the type.
ShardId ShardOf(const ActorId& actor, const ClusterState& map);
// Like ShardOf() above, for a caller that has already looked up `type` with map.FindType().
ShardId ShardOf(ActorView actor, const HostedType* type, const ClusterState& map);

// Returns an actor for each shard that can have actors. The actor need not exist. It serves as the
// address of a request to the whole shard, such as a query. Throws FAILED if the actors of a type
// are only on nodes that are down.
std::map<ShardId, ActorId> ShardAddresses(const ClusterState& map);

}  // namespace troupe
