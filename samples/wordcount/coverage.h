// Coverage: how many replicas the shards of a cluster have, according to one version of the cluster
// map.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "troupe/membership/map/cluster_state.h"

struct Coverage {
  size_t serving = 0;  // Number of shards that have a primary.
  size_t shards = 0;
  // The smallest number of in-sync replicas on live nodes that any shard has.
  size_t fewest_replicas = 0;
  // The number of replicas that each shard should have: the cluster's setting `replicas`, or the
  // number of nodes that can hold replicas, whichever is smaller.
  size_t wanted_replicas = 0;
  size_t up = 0;
  std::map<std::string, size_t> primaries;  // Number of primary replicas on each live node.
  bool full() const {
    return shards > 0 && serving == shards && fewest_replicas >= wanted_replicas;
  }
};

Coverage Cover(const troupe::ClusterState& map);
