// The cluster map that fuzz targets and their corpora share.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe::fuzz {

// Returns the map of a new cluster. Its nodes a, b and c have the boot numbers 1 to 3.
inline ClusterState ThreeNodes(uint32_t shards) {
  std::vector<Founder> founders(3);
  for (size_t i = 0; i < 3; ++i) {
    founders[i].name = std::string(1, static_cast<char>('a' + i));
    founders[i].nonce = {7, i + 1};
    founders[i].addresses = {"10.0.0.1:1"};
    founders[i].types = {{77, "Word"}};
  }
  ClusterConfig config;
  config.shards = shards;
  return Found({1, 1}, config, std::move(founders));
}

// In load_fuzz.cc, load reports go to the primary of shard 0 in a map with this many shards.
inline constexpr uint32_t kLoadShards = 6;

}  // namespace troupe::fuzz
