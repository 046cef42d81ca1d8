#include "troupe/actors/names/shard_of.h"

namespace troupe {

ShardId ShardOf(const ActorId& actor, const ClusterState& map) {
  if (map.roles.size() == 1) return ShardOf(actor, map.roles[0].shards);
  const size_t role = map.RoleOfType(actor.type);
  return map.FirstShardOf(role) + ShardOf(actor, map.roles[role].shards);
}

}  // namespace troupe
