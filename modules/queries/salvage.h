// Salvage(): lists the records that are damaged on all replicas of their shards, and gives them up,
// so that the shards and actors go on with what is left. `troupe salvage` uses it.
//
// Used on the client's event loop. Only operators may call it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "troupe/actors/client.h"

namespace troupe {

struct SalvageRequest {
  bool gives_up = false;  // Otherwise it only lists.
  // Empty for all. A shard that waits for a node that is down gives up only if it is named.
  std::set<uint32_t> shards = {};
};

struct SalvageReport {
  struct Loss {
    std::string what;  // Names the shard and its actors.
    bool is_given_up = false;
  };
  std::map<uint32_t, Loss> losses;  // By shard.
  std::vector<Error> errors;        // Of the shards that have not answered.
};

// `client` must have a map. Throws FAILED if a named shard is not durable, or if the actors of a
// type are only on nodes that are down.
Task<SalvageReport> Salvage(Client& client, SalvageRequest request);

}  // namespace troupe
