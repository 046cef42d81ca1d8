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
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"

namespace troupe {

// A call to a lost shard waits this long before it fails, because the cluster restarts such a shard
// at once if none of its types has state (P3.21).
inline constexpr absl::Duration kRestartsEmptyWithin = absl::Seconds(1);

// Returns an error if the call can never be sent, because of its key or its size. `map` only
// provides the name of the actor's type, and may be null.
std::optional<kj::Exception> WhyNotCallable(const CallHeader& header, const Payload& params,
                                            const ClusterState* map);
// Returns the error for a call whose shard is lost, or has restarted empty during the call.
kj::Exception StateLost(ShardId shard, const ClusterState& map);
// Returns the error for a call whose deadline has passed. `map` may be null.
kj::Exception NoAnswer(const CallHeader& header, const ClusterState* map, absl::Duration spent,
                       const std::string& detail);

// The functions that a Router needs from the worker or client that owns it.
class RouterSurroundings {
 public:
  // Takes a call that must not go to another node. Runs the call if its target is in this process.
  // If the target is an observer (an object in a client), a node sends the call to the observer's
  // client.
  virtual void DispatchHere(kj::Own<InboundCall> call) = 0;
  // Returns true if this process is a client and has this observer.
  virtual bool HasObserver(const ActorId&) const { return false; }
  // Returns true if this process knows from a schema that the called method is `$readOnly`.
  virtual bool IsReadOnlyMethod(const CallHeader&) const { return false; }
  // Counts a call to `shard` at the process `primary`. Returns a link to the shard's own worker, or
  // null if the call is to go by the LinkPool's link. Before such a link is destroyed,
  // Router::OnWorkerLinkDown() must be called.
  virtual Link* WorkerLinkFor(ShardId /*shard*/, Boot /*primary*/) { return nullptr; }
  // Asks for a map that is newer than version `than`. Called if another node has a newer map, or if
  // calls cannot be sent with the present map.
  virtual void NeedNewerMap(uint64_t than) = 0;
  // For error texts: says why nodes cannot be reached, as "; node: reason" for each.
  virtual std::string Troubles() const { return {}; }
  // For error texts: says why the given node cannot be reached, as ": reason". Empty if not known.
  virtual std::string TroubleWith(const std::string&) const { return {}; }

 protected:
  ~RouterSurroundings() = default;
};

class CallRoutes {
 public:
  // `self` is the boot number of this process (a node gets a new one at each start), or 0 for a
  // client. All objects passed by reference must outlive the CallRoutes.
  CallRoutes(LinkPool& links, const RouterSurroundings& surroundings, Boot self)
      : links_(links), surroundings_(surroundings), self_(self) {}

  enum class Place {
    kHere,     // The call stays in this process.
    kNode,     // The call goes to another node.
    kNowhere,  // The call cannot be sent now, but perhaps later.
    kLost,     // The call cannot be sent at all, unless somebody repairs the cluster.
  };
  struct Destination {
    Place place;
    Boot boot = 0;                                // For kNode: the node's process.
    Link* link = nullptr;                         // For kNode: the link to it. Use it at once.
    std::optional<ShardId> shard = std::nullopt;  // Not set for pools and observers.
    std::string why = {};  // For kNowhere and kLost: the reason, for error texts.
  };
  // `before` is the process to which the caller's last call to this actor went, or 0. `attempts`
  // says how often this call has been sent.
  Destination Find(const ActorId& actor, Boot before, int attempts);

  const SharedMap& map() const { return map_; }  // Null until SetMap().
  Boot self() const { return self_; }
  void SetMap(SharedMap map);

 private:
  Destination FindPrimary(const ActorId& actor);
  Destination FindObserver(const ActorId& actor, Boot before);
  Destination FindPool(const ActorId& actor, int attempts);
  Link*& LinkOfShard(ShardId shard);
  Link* LinkTo(const NodeEntry& node);
  const std::vector<const NodeEntry*>& NodesHosting(uint64_t type);

  LinkPool& links_;
  const RouterSurroundings& surroundings_;
  const Boot self_;
  SharedMap map_;
  // For each shard, the link to its primary, or null if that has not been looked up. Cleared by
  // each new map, and whenever LinkPool::links_ended() differs from `links_ended_`.
  std::vector<Link*> link_of_shard_;
  uint64_t links_ended_ = 0;
  // Cache of NodesHosting(): for each type, the nodes in map_ that host it.
  std::map<uint64_t, std::vector<const NodeEntry*>> hosting_nodes_;
};

}  // namespace troupe
