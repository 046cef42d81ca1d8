// CallRoutes: finds the node to which a call must go, according to the newest map.
//
// For one event loop only. If there is no link to that node yet, asks the LinkPool for one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/router_surroundings.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"

namespace troupe {

// A call waits so long for a lost shard, which restarts empty if none of its types has state
// (P3.21).
inline constexpr absl::Duration kBeginsAnew = absl::Seconds(1);

// The errors of calls that do not reach their actors. A `map` that is a pointer may be null.
std::optional<kj::Exception> WhyNotCallable(const CallHeader& header, const Payload& params,
                                            const ClusterState* map);
kj::Exception StateLost(ShardId shard, const ClusterState& map);
kj::Exception NoAnswer(const CallHeader& header, const ClusterState* map, absl::Duration spent,
                       const std::string& detail);

class CallRoutes {
 public:
  // `self` is the boot number of this process (a node gets a new one at each start), or 0 for a
  // client. All objects passed by reference must outlive the CallRoutes.
  CallRoutes(LinkPool& links, const RouterSurroundings& surroundings, Boot self)
      : links_(links), surroundings_(surroundings), self_(self) {}

  // Where to send a call. kHere: to this process. kNode: to the node in `Destination::node`.
  // kNowhere: the call cannot be sent now, but perhaps later. kLost: the call cannot be sent at
  // all, unless somebody repairs the cluster.
  enum class Place { kHere, kNode, kNowhere, kLost };
  struct Destination {
    Place place;
    std::string node = {};
    std::string why = {};  // For kNowhere and kLost: the reason, for error texts.
    std::optional<ShardId> shard = std::nullopt;
  };
  // `before` is the node to which the caller's last call to this actor went. `attempts` says how
  // often this call has been sent.
  Destination Find(const ActorId& actor, const std::string& before, int attempts);

  const SharedMap& map() const { return map_; }  // Null until SetMap().
  Boot self() const { return self_; }
  void SetMap(SharedMap map);

 private:
  Destination FindPrimary(const ActorId& actor);
  Destination FindObserver(const ActorId& actor, const std::string& before);
  Destination FindPool(const ActorId& actor, int attempts);
  const std::vector<const NodeEntry*>& NodesHosting(uint64_t type);

  LinkPool& links_;
  const RouterSurroundings& surroundings_;
  const Boot self_;
  SharedMap map_;
  // Cache of NodesHosting(): for each type, the nodes in map_ that host it.
  std::map<uint64_t, std::vector<const NodeEntry*>> hosting_nodes_;
};

}  // namespace troupe
