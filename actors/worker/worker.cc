#include "troupe/actors/worker/worker.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/actors/worker/own_origin.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/service_budget.h"

namespace troupe {
namespace {

// If a tick is late by more than this, the event loop was blocked.
constexpr absl::Duration kStall = absl::Milliseconds(50);
// Deadlines are checked every 3 ticks, that is, every 30 ms. That is precise enough, because a node
// sets its own deadline for a call up to 100 ms earlier than the caller's.
constexpr uint64_t kTicksPerDeadlineCheck = 3;

Evidence EvidenceOf(const LinkLoss& loss) {
  if (!loss.was_up)
    return loss.dial == DialOutcome::kRefused ? Evidence::REFUSED : Evidence::UNREACHABLE;
  return loss.end == LinkEnd::kSilent ? Evidence::SILENT : Evidence::LOST;
}

}  // namespace

Worker::Worker(Host& host, const Registry& registry, WorkerControl& control, WorkerOptions options,
               Introduction introduction)
    : ShardWorker(
          {slice_, self_.quarantine, self_.suspects, self_.memory, self_.congestion, self_.map}),
      self_{host, registry, control, options, std::move(introduction), tasks_},
      slice_(host),
      cluster_clock_(ClusterClock::Of(host)),
      links_(
          host, LinkKind::kData, static_cast<uint16_t>(options.index),
          [this] { return self_.introduction; }, *this, options.replica.times.connect),
      router_(host, links_, *this, self_.introduction.boot),
      own_caller_(router_, Router::Caller::Of::kMany),
      own_origin_(kj::refcounted<OwnOrigin>(self_, router_, own_caller_)),
      local_shards_(self_, *this, [this](uint64_t entry) { traffic_.OnFlushed(entry); }),
      traffic_(self_, links_, local_shards_),
      channels_(self_, links_, local_shards_),
      inbound_(self_, *this),
      ticker_(
          host, tasks_, [this](absl::Time now, absl::Duration late) { Tick(now, late); },
          [this](absl::Time now) { return NextWork(now); }),
      tasks_(*this) {
  ServiceBudget& services = ServiceBudget::Of(host);
  services.connections = options.limits.files.OfServices(services.connections);
  for (const auto& [id, type] : registry.types())
    times_.emplace(id, CallTimes(host.clock(), host.log(), type.name));
  const WorkerParts parts{self_, links_, router_, slice_, local_shards_, times_};
  for (const auto& module : registry.modules()) {
    auto extension = module->StartWorker(parts);
    if (extension == nullptr) continue;
    extension_of_[module.get()] = extension.get();
    if (extension->watches_turns()) turn_watchers_.push_back(extension.get());
    if (BatchWatcher* watcher = extension->batch_watcher()) batch_watcher = watcher;
    extensions_.push_back(std::move(extension));
  }
  ticker_.Start();
}

Worker::~Worker() noexcept(false) {
  // Destroy the replicas first. End the observers last, because calls to observers are answered
  // through the other members.
  local_shards_.Clear();
  self_.tracer = nullptr;
  turn_watchers_.clear();
  std::exchange(extensions_, {}).clear();
  inbound_.observers().CloseAll();
}

void Worker::taskFailed(kj::Exception&& exception) {
  self_.host.log().Debug("worker task ended", {{"error", Words(exception)}});
}

void Worker::OnMap(SharedMap map, Introduction introduction) {
  if (self_.map && map->version <= self_.map->version) return;
  const SharedMap before = std::exchange(self_.map, map);
  self_.introduction = std::move(introduction);
  ServiceBudget::Of(self_.host).copy = Restoration::Of(*map).LimitsOutside();
  const auto blamed = self_.quarantine.OnMap(self_.Now(), map, self_.introduction.boot);
  self_.suspects.OnMap(self_.Now(), WallNow(), map, self_.introduction.boot);
  Wake();
  self_.memory.SetLowDisks(std::ranges::any_of(map->nodes, &NodeEntry::disk_is_low));
  traffic_.OnMap();
  inbound_.OnMap(before.get());
  local_shards_.OnMap(before.get());
  if (before != nullptr) CountFailovers(*before);
  router_.OnMap(std::move(map));
  for (const ActorId& actor : blamed) {
    if (ServingShard* shard = ServingShardOf(actor)) shard->OnQuarantine(actor);
  }
  inbound_.SendMaps(self_.Now());
}

void Worker::CountFailovers(const ClusterState& before) {
  for (ShardId id = 0; id < std::min(before.shards.size(), map().shards.size()); ++id) {
    const ReplicaId old = before.shards[id].primary, self = self_.introduction.boot;
    failovers_ += map().shards[id].primary == self && old != self && old != 0 &&
                  local_shards_.Find(id) != nullptr && !map().IsAlive(old);
  }
}

void Worker::OnCrash(const Bug& bug) {
  self_.quarantine.OnCrash(self_.Now(), bug);
  self_.suspects.OnCrash(self_.Now(), bug);
}

ServingShard* Worker::ServingShardOf(const ActorId& actor) const {
  return IsPoolKey(actor.key) ? nullptr : local_shards_.FindServing(ShardOf(actor, *self_.map));
}

void Worker::MovePrimaries(std::vector<WantedMove> moves) {
  if (!self_.map) return;
  Wake();
  for (const auto& extension : extensions_) extension->OnPlannedMoves(moves);
  for (const WantedMove& move : moves) {
    if (LocalShard* shard = local_shards_.Find(move.shard)) shard->BeginMove(move.to);
  }
}

// ---- Links that this node has opened

void Worker::OnLinkUp(const std::string& node, Link& link) {
  Wake();
  traffic_.OnLinkUp(node, link);
  self_.control.OnTraffic(node, link.peer().boot);
  router_.OnLinkUp();
}

void Worker::OnLinkFrame(const std::string& node, Link& link, Frame& frame) {
  switch (frame.kind()) {
    case wire::KIND_ANSWER:
      return router_.OnAnswer(frame);
    case wire::KIND_REPLICA:
      return traffic_.OnOwnFrame(node, frame);
    default:
      return OnOtherFrame(link, frame);
  }
}

void Worker::OnLinkDown(const std::string& node, const LinkLoss& loss) {
  const Boot boot = traffic_.OnLinkDown(node);
  if (loss.was_up && loss.end == LinkEnd::kSilent) {
    self_.host.log().Warning("link replaced", {{"node", node}, {"detail", loss.detail}});
  } else if (loss.was_up) {
    self_.host.log().Info("link lost", {{"node", node}, {"detail", loss.detail}});
  }
  if (loss.was_up) router_.OnLinkDown(node, loss.detail);
  if (!loss.replaced) self_.control.OnEvidence(node, boot, EvidenceOf(loss));
}

void Worker::OnReplicaFrame(Link& link, Frame& frame) { traffic_.OnFrame(link, frame); }

void Worker::OnOtherFrame(Link& link, Frame& frame) {
  for (const auto& extension : extensions_) {
    if (self_.map) extension->OnFrame(link, frame);
  }
}

// ---- Calls

// Returns nullopt for a call to an observer or a pool, which belong to no shard.
std::optional<ShardId> Worker::ShardFor(const CallHeader& header) const {
  if (header.local_epoch != 0) return header.local_shard;
  if (IsObserverKey(header.actor.key) || IsPoolKey(header.actor.key)) return std::nullopt;
  return ShardOf(header.actor, *self_.map);
}

// For an observer, returns the number of the worker to which the observer's client is connected.
// For a call to a pool, returns the number of the worker that runs the call.
size_t Worker::OwnerOf(const ActorId& actor) const {
  const size_t count = self_.options.count;
  if (auto observer = ObserverKey::Decode(actor.key)) return observer->worker % count;
  if (auto pooled = NumberOfPoolKey(actor.key)) return *pooled % count;
  return self_.options.index;  // The key is malformed, and Deliver() says so.
}

kj::Own<CallOrigin> Worker::NewOriginOfOneCaller() {
  return kj::downcast<OwnOrigin>(*own_origin_).ForOneCaller();
}

void Worker::DispatchHere(kj::Own<InboundCall> call) {
  if (!self_.map) return SendBack(*call, "the node has no cluster map yet");
  const auto shard = ShardFor(call->header());
  const size_t owner = shard ? self_.WorkerOf(*shard) : OwnerOf(call->header().actor);
  if (owner == self_.options.index) return Deliver(kj::mv(call), shard);
  self_.control.Forward(self_.options.index, owner, kj::mv(call));
}

// Makes the caller send the call again. A call to an observer fails instead, because later calls
// could overtake its retry.
void Worker::SendBack(InboundCall& call, std::string why) {
  if (IsObserverKey(call.header().actor.key)) return call.Finish(Disconnected(why));
  call.Finish(Moved{self_.map_version(), std::move(why)});
}

void Worker::Deliver(kj::Own<InboundCall> call) {
  if (!self_.map) return SendBack(*call, "the node has no cluster map yet");
  const auto shard = ShardFor(call->header());
  Deliver(kj::mv(call), shard);
}

void Worker::Deliver(kj::Own<InboundCall> call, std::optional<ShardId> shard) {
  const ActorId& actor = call->header().actor;
  const absl::Time now = self_.Now();
  Wake();
  if (call->deadline() <= now) return call->Finish(ArrivedLate(NameOf(actor)));
  const bool asks_schema = call->header().interface_id == kActivationInterface &&
                           call->header().method_id == kSchemaMethod;
  if (asks_schema || !shard) {  // The rights for all other calls are checked by the shard.
    if (auto why = self_.rights.Admit(call->ChangeHeader(), map()))
      return call->Finish(*std::move(why));
  }
  if (asks_schema) return AnswerSchema(*call);
  if (!shard && IsObserverKey(actor.key)) return inbound_.CallObserver(kj::mv(call));
  Measure(*call, now);
  if (!shard) return CallPool(kj::mv(call));
  auto* local_shard = local_shards_.Find(*shard);
  if (local_shard == nullptr || admission_ == WorkerAdmission::kTakesNone) {
    return SendBack(*call, absl::StrCat("node ", node(), " holds no replica of shard ", *shard));
  }
  // A call that was meant for another lineage goes back, because only its sender knows whether it
  // may have run before the shard was lost (C9).
  if (const uint64_t lineage = call->header().sending.lineage;
      lineage != 0 && lineage != map().shards[*shard].lineage)
    return SendBack(*call, absl::StrCat("shard ", *shard, " has restarted empty"));
  local_shard->Deliver(now, kj::mv(call));
}

void Worker::Measure(InboundCall& call, absl::Time now) {
  const CallHeader& header = call.header();
  const bool runs_method = header.interface_id != kActivationInterface || HasFlag(header, kWraps);
  if (!runs_method) return;
  if (auto it = times_.find(header.actor.type); it != times_.end()) call.Measure(it->second, now);
}

void Worker::AnswerSchema(InboundCall& call) const {
  const ActorType* type = self_.registry.Find(call.header().actor.type);
  if (type == nullptr)
    return call.Finish(Unimplemented(WhyNotHosted(call.header().actor, node(), map())));
  call.Finish(EncodeTypeSchema(*type));
}

void Worker::CallPool(kj::Own<InboundCall> call) {
  const auto& actor = call->header().actor;
  if (!NumberOfPoolKey(actor.key)) {
    return call->Finish(
        Failed(absl::StrCat("the key of ", NameOf(actor),
                            " begins with bytes that are reserved for pools: use another key")));
  }
  if (admission_ == WorkerAdmission::kTakesNone) {
    return SendBack(*call, absl::StrCat("node ", node(), " takes no more calls"));
  }
  const ActorType* type = self_.registry.Find(actor.type);
  if (type == nullptr) return call->Finish(Unimplemented(WhyNotHosted(actor, node(), map())));
  call->method = type->FindMethod(call->header().interface_id, call->header().method_id);
  if (call->method != nullptr && !type->options.drop_unknown_fields) {
    if (const auto unknown = call->method->params->FindUnknown(call->params())) {
      // The caller tries the next node, which may have a newer program (P6.8).
      return SendBack(*call,
                      absl::StrCat("the parameters of ", call->method->name, " have ", *unknown,
                                   " that the program on node ", node(), " lacks"));
    }
  }
  for (const auto& extension : extensions_) {
    extension->OnPoolCall(call);
    if (call.get() == nullptr) return;
  }
  call->Finish(LacksModule(node(), "pools"));
}

void Worker::OnShardCall(const Module& module, ServingShard& shard, kj::Own<InboundCall>& call) {
  const auto found = extension_of_.find(&module);
  if (found != extension_of_.end()) found->second->OnShardCall(shard, call);
}

// ---- Time

void Worker::Tick(absl::Time now, absl::Duration late) {
  if (late > kStall) {
    self_.stalled += late;
    local_shards_.OnStalled();
  }
  if (now >= refused_.next) {
    refused_ = {refused_.newer, CountRefused(), now + absl::Seconds(1)};
    for (auto& [type, times] : times_) times.Tick(now);
  }
  const bool check = ++ticks_ % kTicksPerDeadlineCheck == 0 || ticker_.resting();
  self_.host.recent_runs().Age(now);
  self_.suspects.Tick(now);
  local_shards_.Look(now);
  inbound_.SendMaps(now);
  inbound_.observers().EndLate(now);
  for (const auto& extension : extensions_) {
    if (check) extension->Tick(now);
  }
  channels_.Tick(now);
  traffic_.SendHeartbeats(now);
  traffic_.JudgePeers(now, late);
  using Deadlines = LocalShards::Deadlines;
  local_shards_.Tick(now, check ? Deadlines::kCheck : Deadlines::kSkip);
}

// Returns the time by which Tick() must next run. Only time-critical work counts.
absl::Time Worker::NextWork(absl::Time now) const {
  if (std::ranges::any_of(extensions_, &WorkerExtension::has_deadlines)) return now;
  return std::min(
      {traffic_.NextWork(), inbound_.observers().NextDeadline(), local_shards_.NextWork()});
}

// ---- Status

void Worker::ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
  for (const auto& local_shard : local_shards_.all()) {
    if (local_shard) look(std::as_const(*local_shard).replica());
  }
}

uint64_t Worker::CountRefused() const {
  uint64_t count = 0;
  for (const auto& [type, times] : times_) count += times.CountRefused();
  return count;
}

WorkerStatus Worker::status() const {
  WorkerStatus out;
  out.answered = inbound_.answered();
  out.blocked = self_.stalled;
  out.refused_lately = CountRefused() - refused_.older;
  out.slow = traffic_.SlowNodes();
  out.told_failures = told_failures_;
  for (const auto& [type, times] : times_) times.AddTo(type, out.calls);
  out.new_dead_letters = new_dead_letters_;
  out.failovers = failovers_;
  out.flushes = self_.flushes;
  for (const auto& [actor, why] : self_.quarantine.Suspended()) {
    if (ServingShardOf(actor) == nullptr || out.suspended++ >= kSuspendedShown) continue;
    out.suspended_actors.push_back(absl::StrCat(NameOf(actor), ": ", why));
  }
  const absl::Time now = self_.Now();
  for (const auto& extension : extensions_) extension->AddStatus(out);
  for (const auto& local_shard : local_shards_.all()) {
    if (!local_shard) continue;
    const ServingShard* const serving = local_shard->serving();
    if (serving != nullptr) AddStatus(*serving, now, out);
    const absl::Duration since = local_shard->StalledFor(now);
    if (serving == nullptr ? since >= kStartsSlowly : since >= kStalled || serving->phase().closed)
      out.stalled.push_back({local_shard->replica().shard(), since});
    out.stored_actors += CountActors(local_shard->replica().store());
    out.restoring += local_shard->restoring();
    out.set_back += local_shard->lost_calls();
    const ShardReplica& replica = local_shard->replica();
    out.damaged += replica.state().damaged();
    const ShardLoss loss = FindLoss(replica, *self_.map);
    out.losses.Add(loss.what.empty() ? 0 : 1, [&loss] { return loss.what; });
    out.whole_nowhere += !loss.what.empty() && loss.awaited.empty();
    const ShardEntry& entry = self_.map->shards[replica.shard()];
    if (replica.unchecked() && replica.mender() == nullptr &&
        entry.primary == self_.introduction.boot) {
      ReplicaSet down = Union(entry.isr, entry.elr);
      std::erase_if(down, [&](ReplicaId id) { return self_.map->IsUp(id); });
      out.unchecked += !down.empty();
      for (ReplicaId id : down) out.awaited.insert(self_.map->FindBoot(id)->name);
    }
  }
  return out;
}

void Worker::AddStatus(const ServingShard& shard, absl::Time now, WorkerStatus& out) const {
  const Activations& activations = shard.activations();
  ++out.serving;
  out.closed += shard.phase().closed;
  if (out.stuck_letters.empty()) out.stuck_letters = shard.WhyLettersWait();
  out.told_waiting += shard.NoteWaits(now, out.longest_wait);
  activations.AddLongTurns(now, out.long_turns, kLongTurnsShown);
  activations.AddPausedRuns(now, out.paused_runs);
  shard.AddDeadLetters(out.dead_letters);
  shard.failing_work.ForEach(WallNow(), [&](const ActorId& actor, const auto& work) {
    out.FailingOf(work.what).Add(1, [&] { return absl::StrCat(NameOf(actor), ": ", work.error); });
  });
  out.activations += activations.size();
  out.suspended += activations.suspended().size();
  for (const auto& actor : activations.suspended()) {
    if (out.suspended_actors.size() >= kSuspendedShown) break;
    if (auto* active = activations.Find(actor))
      out.suspended_actors.push_back(active->WhySuspended());
  }
}

}  // namespace troupe
