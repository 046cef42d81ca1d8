#include "troupe/actors/node/empty_starts.h"

namespace troupe {

std::vector<Recover> ShardsThatStartEmpty(const ClusterState& map, const Registry& registry) {
  std::vector<bool> hosted(map.roles.size()), stateful(map.roles.size());
  for (const HostedType& type : map.types) {
    const size_t role = map.RoleOfType(type.id);
    const ActorType* known = registry.Find(type.id);
    hosted[role] = true;
    if (!type.starts_empty && (known == nullptr ? !type.retired : known->has_state))
      stateful[role] = true;
  }
  std::vector<Recover> lost;
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const size_t role = map.RoleOf(id);
    if (map.shards[id].state != ShardState::kLost || !hosted[role] || stateful[role]) continue;
    lost.push_back({id, map.shards[id].lineage});
  }
  return lost;
}

}  // namespace troupe
