#include "troupe/actors/names/shard_of.h"

namespace troupe {

ShardId ShardOf(const ActorId& actor, const ClusterState& map) {
  return ShardOf(actor, map.roles.size() == 1 ? nullptr : map.FindType(actor.type), map);
}

ShardId ShardOf(ActorView actor, const HostedType* type, const ClusterState& map) {
  const size_t role = type == nullptr || map.roles.size() == 1 ? 0 : map.RoleOfType(*type);
  return map.FirstShardOf(role) + PlacementHash(actor.type, actor.key) % map.roles[role].shards;
}

}  // namespace troupe
