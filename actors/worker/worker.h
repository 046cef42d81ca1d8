// Worker: one of a node's event loops that run actors. Has replicas of shards, links to clients and
// other nodes, and the calls that arrive and leave on these links.
//
// Everything is used on the worker's own event loop. A shard belongs to the worker with the number
// `shard % count`. A worker has one link to each other node. That link leads to the worker `index %
// count` of the other node, which forwards messages for shards that it does not own. The worker
// reaches the rest of its own node through WorkerControl.
//
// A call passes through these parts:
//   InboundLinks   reads it from a link, and sends its answer back
//   Worker         finds the replica of its shard, or forwards it to the worker that owns the shard
//   LocalShard     checks its method and its caller's right
//   ServingShard   exists if this replica is the primary, and gives it to the actor's Activation
// The reads of actors are sent by the Router, and their other calls by ShardChannels.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "kj/async.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/shard/local_shard.h"
#include "troupe/actors/worker/channel_traffic.h"
#include "troupe/actors/worker/inbound_links.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/replica_traffic.h"
#include "troupe/actors/worker/ticker.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/actors/worker/worker_status.h"
#include "troupe/membership/map/plan.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Worker final : public WorkerBody,
                     private LinkPool::Watcher,
                     private InboundLinks::Owner,
                     private ShardWorker,
                     private Router::Surroundings,
                     private kj::TaskSet::ErrorHandler {
 public:
  // `registry` and `control` outlive the worker.
  Worker(Host& host, const Registry& registry, WorkerControl& control, WorkerOptions options,
         Introduction introduction);
  ~Worker() noexcept(false) override;

  // Takes a new version of the cluster map. The first version creates the replicas of shards.
  // `introduction` has the boot number of this node and the id of the cluster.
  void OnMap(SharedMap map, Introduction introduction);
  void OnCrash(const Bug& bug);
  // Takes a data connection that the control loop has accepted. Only its preamble has been read.
  void OnDataStream(kj::Own<DetachedStream> stream, std::string peer_address) {
    inbound_.Accept(kj::mv(stream), std::move(peer_address));
  }
  // Takes a connection that uses HTTP or standard Cap'n Proto RPC instead of troupe's own protocol.
  void OnOtherStream(kj::Own<DetachedStream> stream, std::string peer_address,
                     std::string first_bytes) {
    inbound_.AcceptOther(kj::mv(stream), std::move(peer_address), std::move(first_bytes));
  }
  // Takes a call for a shard of this worker. Another worker of this node may have received it.
  void Deliver(kj::Own<InboundCall> call);
  // These two take the data that another worker of this node has forwarded (see WorkerControl).
  void OnForwardedParcels(std::string_view parcels) {
    if (channels_.Take(ChannelTraffic::From::kThisNode, parcels)) Wake();
  }
  void OnForwardedMessages(ReplicaId from, std::string_view messages) {
    traffic_.OnForwarded(from, messages);
  }
  // Begins to hand over primaries to in-sync replicas on other nodes. Ignores moves of other
  // workers' shards.
  void MovePrimaries(std::vector<WantedMove> moves);

  // Calls `done` when the record store has a checkpoint of each durable replica, which includes all
  // that the replica has logged so far.
  void WriteCheckpoints(kj::Function<void()> done) {
    tasks_.add(local_shards_.WriteCheckpoints().AsPromise().then(kj::mv(done)));
  }
  uint64_t SumOfImageBytes() const { return local_shards_.SumOfImageBytes(); }

  WorkerStatus status() const;
  void SetAdmission(WorkerAdmission admission) { admission_ = admission; }
  // Used by tests and checks: passes every replica on this worker to `look`.
  void ForEachReplica(const std::function<void(const ShardReplica&)>& look) const;
  kj::Own<CallOrigin> origin() override { return Share(own_origin_); }  // See own_origin.h.

 private:
  // Implements LinkPool::Watcher, for links that this node has opened.
  void OnLinkUp(const std::string& node, Link& link) override;
  void OnLinkFrame(const std::string& node, Link& link, Frame& frame) override;
  void OnLinkDown(const std::string& node, const LinkLoss& loss) override;
  // Implements InboundLinks::Owner.
  kj::Own<CallOrigin> NewOriginOfOneCaller() override;
  void OnCall(kj::Own<InboundCall> call) override { DispatchHere(kj::mv(call)); }
  void SendBack(InboundCall& call, std::string why) override;
  void OnReplicaFrame(Link& link, Frame& frame) override;
  void OnParcels(std::string_view parcels) override {
    if (channels_.Take(ChannelTraffic::From::kAnotherNode, parcels)) Wake();
  }
  void OnClosed(Link& link) override { traffic_.OnClosed(link); }
  void OnOtherFrame(Link& link, Frame& frame) override;
  // Implements ShardWorker.
  void Send(const ReplicaEffects::Outgoing& outgoing) override { traffic_.Send(outgoing); }
  void Propose(Command command) override { self_.control.Propose(std::move(command)); }
  void ConfirmRead(ShardId shard, uint64_t id) override { local_shards_.ConfirmRead(shard, id); }
  ShardDisk& disk() override { return local_shards_.disk(); }
  const OpenWakes& open_wakes() const override { return open_wakes_; }
  void Touch(ShardId shard) override { traffic_.Touch(shard); }
  void Measure(InboundCall& call, absl::Time now) override;
  void OnToldCallFailed() override { ++told_failures_; }
  void OnNewDeadLetter() override { ++new_dead_letters_; }
  ParcelSink& parcels() override { return channels_; }
  Floors& floors() override { return channels_.floors(); }
  AnswerQuotas& quotas() override { return quotas_; }
  void DeliverSoon(ShardId shard) override { channels_.DeliverSoon(shard); }
  void Wake() override { ticker_.Wake(); }
  void MarkDue(ShardId shard) override { local_shards_.MarkDue(shard); }
  const Registry& registry() const override { return self_.registry; }
  Router& router() override { return router_; }
  CallTimes& TimesOf(uint64_t type) override { return times_.at(type); }
  void OnShardCall(const Module& module, ServingShard& shard, kj::Own<InboundCall>& call) override;
  bool Traces(const ActorId& actor) const override {
    return self_.tracer != nullptr && self_.tracer->Traces(actor);
  }
  void Trace(kj::Own<InboundCall>& call) override {
    if (Traces(call->header().actor)) self_.tracer->Trace(call);
  }
  void OnTurn(ShardId shard, const ActorId& actor) override {
    for (WorkerExtension* extension : turn_watchers_)
      extension->OnTurn(shard, actor, slice_.asked());
  }
  LogThrottle& retry_warnings() override { return self_.retry_warnings; }
  absl::Time WallNow() const override { return cluster_clock_.Now(); }
  std::string NameOf(const ActorId& actor) const override { return self_.NameOf(actor); }
  const std::string& node() const override { return self_.introduction.node; }
  // Implements Router::Surroundings.
  void DispatchHere(kj::Own<InboundCall> call) override;
  bool IsReadOnlyMethod(const CallHeader& call) const override { return IsReadOnly(call); }
  void NeedNewerMap(uint64_t) override {}  // Nothing to do: a worker gets every new map at once.

  std::optional<ShardId> ShardFor(const CallHeader& header) const;
  size_t OwnerOf(const ActorId& actor) const;
  ServingShard* ServingShardOf(const ActorId& actor) const;  // Null unless this worker serves it.
  void AnswerSchema(InboundCall& call) const;
  void CallPool(kj::Own<InboundCall> call);
  void Deliver(kj::Own<InboundCall> call, std::optional<ShardId> shard);
  void AddStatus(const ServingShard& shard, absl::Time now, WorkerStatus& out) const;
  uint64_t CountRefused() const;
  void CountFailovers(const ClusterState& before);
  void Tick(absl::Time now, absl::Duration late);
  absl::Time NextWork(absl::Time now) const;
  void taskFailed(kj::Exception&& exception) override;

  WorkerSelf self_;
  // Counts and times the calls to each actor type that this node hosts. Declared before the members
  // that hold calls, because each call uses its CallTimes until it is answered.
  absl::flat_hash_map<uint64_t, CallTimes> times_;
  TurnSlice slice_;
  const ClusterClock& cluster_clock_;
  LinkPool links_;
  Router router_;
  AnswerQuotas quotas_{*self_.options.memory};
  Router::Caller own_caller_;
  kj::Own<CallOrigin> own_origin_;
  OpenWakes open_wakes_;
  LocalShards local_shards_;
  ReplicaTraffic traffic_;
  ChannelTraffic channels_;
  InboundLinks inbound_;
  std::vector<std::shared_ptr<WorkerExtension>> extensions_;
  absl::flat_hash_map<const Module*, WorkerExtension*> extension_of_;
  std::vector<WorkerExtension*> turn_watchers_;
  WorkerAdmission admission_ = WorkerAdmission::kTakesCalls;
  // CountRefused() at the beginnings of the last two seconds.
  struct {
    uint64_t older = 0, newer = 0;
    absl::Time next = absl::InfinitePast();
  } refused_;
  Ticker ticker_;
  uint64_t ticks_ = 0;
  uint64_t told_failures_ = 0;
  uint64_t new_dead_letters_ = 0;
  uint64_t failovers_ = 0;
  kj::TaskSet tasks_;
};

}  // namespace troupe
