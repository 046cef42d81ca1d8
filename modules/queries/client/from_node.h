// Queries and repairs for a module that calls from a node, and so has no Client.
//
// Used on the event loop of `origin`, which sends the calls. `map` is the newest cluster map.
#pragma once

#include "troupe/actors/call_origin.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/repairs.h"

namespace troupe {

class NodeQueries final : public ActorQueries {
 public:
  NodeQueries(Host& host, kj::Own<CallOrigin> origin, SharedMap map)
      : ActorQueries(host, kj::mv(origin), std::move(map)) {}
};

kj::Promise<RepairReport> Repair(kj::Own<CallOrigin> origin, const ClusterState& map,
                                 const RepairRequest& request, CallOptions options);

}  // namespace troupe
