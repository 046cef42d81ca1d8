// Client::Impl: has the links of a client to all nodes, the newest cluster map, and the calls that
// are under way.
//
// Used on one event loop only. Among its members are:
//   ClusterFinder    finds the cluster, and changes to another one when the cluster has ended
//   ClientObservers  takes the calls to the client's observers
//   WorkerLinks      dials further workers of the nodes while the client is busy
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/call_scope.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client/client_observers.h"
#include "troupe/actors/client/cluster_finder.h"
#include "troupe/actors/client/endings.h"
#include "troupe/actors/client/worker_links.h"
#include "troupe/actors/schemas/schema_outline.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Client::Impl final : private LinkPool::Watcher,
                           private WorkerLinks::Owner,
                           private Router::Surroundings {
 public:
  Impl(Host& host, ClientOptions options);
  ~Impl() noexcept(false);
  KJ_DISALLOW_COPY(Impl);

  // Each of these functions does the work of the function of Client or ClientAccess with the
  // same name.
  kj::Own<CallOrigin> Origin();
  kj::Own<CallScope> BeginScope(std::string_view what);
  kj::Own<ObserverMailbox> Observe(uint64_t type, kj::Own<ActorBase> object) {
    return observers_.Add(type, kj::mv(object), Origin(), map());
  }
  kj::Promise<void> Connected(absl::Duration limit);
  kj::Promise<Payload> Status(std::string node, absl::Duration limit);
  kj::Promise<void> Unsuspend(const ActorId& actor, absl::Duration limit);
  const SharedMap& map() const { return router_.map(); }
  void OnMapChange(kj::Function<void(const ClusterState&)> watcher) { on_map_ = kj::mv(watcher); }
  std::optional<Route> RouteTo(std::string_view node) const { return links_.RouteTo(node); }
  Endings& endings() { return endings_; }
  Host& host() { return host_; }
  kj::Timer& timer() { return host_.timer(); }
  bool Knows(uint64_t type) const { return schemas_.contains(type); }
  void Know(capnp::InterfaceSchema schema);

 private:
  class ClientOrigin;
  class ScopeCaller;

  void OnLinkUp(const std::string& node, Link& link) override;
  void OnLinkFrame(const std::string& node, Link& link, Frame& frame) override;
  void OnLinkDown(const std::string& node, const LinkLoss& loss) override;
  void OnWorkerLinkUp(Link& link) override;
  void OnWorkerLinkFrame(Link& link, Frame& frame) override;
  void OnWorkerLinkDown(const Link& link, const std::string& detail) override {
    router_.OnWorkerLinkDown(link, detail);
  }
  bool HasCallsOn(const Link& link) const override { return router_.HasCallsOn(link); }
  Link* WorkerLinkFor(ShardId shard, Boot primary) override {
    return worker_links_.NoteCall(shard, primary);
  }
  // A client hosts no actors. The only calls that it can run itself are those to its own observers.
  void DispatchHere(kj::Own<InboundCall> call) override { observers_.Deliver(kj::mv(call)); }
  bool HasObserver(const ActorId& name) const override { return observers_.Owns(name); }
  bool IsReadOnlyMethod(const CallHeader& call) const override;
  void NeedNewerMap(uint64_t than) override;
  std::string Troubles() const override;
  std::string TroubleWith(const std::string& node) const override;
  void TakeMap(const std::string& node, Frame& frame);
  kj::Promise<Payload> AskStatus(const std::string& node);
  void OnChoice(SharedMap map);
  void UseMap(const SharedMap& fresh);
  Introduction Introduce() const override;

  Host& host_;
  ClientOptions options_;
  Id128 nonce_;
  const uint16_t worker_;  // On each node, the first link goes to the worker with this number.
  LinkPool links_;
  WorkerLinks worker_links_;
  Router router_;
  Router::Caller caller_;
  kj::Own<CallOrigin> origin_;  // All refs of the client share it.
  Outlines schemas_;
  kj::Function<void(const ClusterState&)> on_map_ = [](const ClusterState&) {};
  std::map<std::string, std::string> troubles_;  // For each unreachable node, the reason.
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> waiting_;
  kj::Canceler status_calls_;  // Cancels the requests for a status when the client ends.
  absl::Time asked_ = absl::InfinitePast();
  // Counts the requests for a newer map. The requests go to the links in turn.
  size_t next_asked_ = 0;
  Endings endings_;  // They run after the observers have been abandoned.
  ClientObservers observers_;
  // Each open CallScope uses a ScopeCaller of its own, which actors see as a separate
  // caller. A new ScopeCaller is added only if all others are in use.
  std::vector<kj::Own<ScopeCaller>> scopes_;
  ClusterFinder finder_;
};

}  // namespace troupe
