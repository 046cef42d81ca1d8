// KeysOfAllShards: returns one actor key for each shard, so that a test can call every shard.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/shard_of.h"

namespace troupe::sim {

// Returns the key of one actor of this type for each shard that can have such actors. Keys consist
// of `prefix` and a number.
inline std::vector<std::pair<ShardId, std::string>> KeysOfAllShards(uint64_t type,
                                                                    const ClusterState& map,
                                                                    const std::string& prefix) {
  std::vector<std::pair<ShardId, std::string>> keys;
  std::set<ShardId> found;
  const size_t shards = map.roles[map.RoleOf(ShardOf({type, prefix}, map))].shards;
  for (int i = 0; found.size() < shards; ++i) {
    const std::string key = absl::StrCat(prefix, i);
    const ShardId shard = ShardOf({type, key}, map);
    if (found.insert(shard).second) keys.emplace_back(shard, key);
  }
  return keys;
}

}  // namespace troupe::sim
