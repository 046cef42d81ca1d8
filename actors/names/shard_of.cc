#include "troupe/actors/names/shard_of.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"

namespace troupe {

ShardId ShardOf(const ActorId& actor, const ClusterState& map) {
  return ShardOf(actor, map.roles.size() == 1 ? nullptr : map.FindType(actor.type), map);
}

ShardId ShardOf(ActorView actor, const HostedType* type, const ClusterState& map) {
  const size_t role = type == nullptr || map.roles.size() == 1 ? 0 : map.RoleOfType(*type);
  return map.FirstShardOf(role) + PlacementHash(actor.type, actor.key) % map.roles[role].shards;
}

std::map<ShardId, ActorId> ShardAddresses(const ClusterState& map) {
  std::map<ShardId, ActorId> out;
  std::set<uint64_t> running, down;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kLeft) continue;
    (node.state == NodeState::kDown ? down : running).insert(node.types.begin(), node.types.end());
  }
  for (const uint64_t type : running) {
    const size_t set = map.RoleOfType(type);
    for (uint32_t i = 0; i < map.roles[set].shards; ++i)
      out.try_emplace(map.FirstShardOf(set) + i, ActorId{type, KeyWithHash(i)});
  }
  for (const uint64_t type : down) {
    if (IsRetired(map, type) || out.contains(map.FirstShardOf(map.RoleOfType(type)))) continue;
    Throw(Failed(absl::StrCat("no running node hosts the actors ", NameOf({type, "*"}, &map),
                              ": start the nodes that are down first")));
  }
  return out;
}

}  // namespace troupe
