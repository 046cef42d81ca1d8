// Waits: lets an operator see and end the locks of transactions, and the one-way calls that wait
// for their actors (trace.capnp).
//
// Used on the event loop of the client, or of the shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/client.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/ops/trace.capnp.h"

namespace troupe {

class ServingShard;

// One shard lists at most so many entries, so that its answer fits into a frame.
inline constexpr size_t kWaitsListedMax = 256;

struct ClusterWaits {
  struct Entry {
    std::string actor;
    uint64_t one_way_calls = 0;  // 0 for a lock.
    std::string detail;
  };
  std::vector<Entry> entries;       // Sorted by actor.
  uint64_t more = 0;                // So many entries are left out.
  std::vector<std::string> errors;  // Of the shards that have not answered.
};

// Asks all shards, and returns what `action` has met. `client` must have a map.
kj::Promise<ClusterWaits> AskForWaits(Client& client, wire::WaitsRequest::Action action,
                                      std::string actors);

void AnswerWaits(ServingShard& shard, const ClusterState& map, wire::WaitsRequest::Reader request,
                 kj::Own<InboundCall>& call);

}  // namespace troupe
