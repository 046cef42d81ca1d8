#include "troupe/actors/node.h"

#include <algorithm>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kj/async.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/node/node_disk.h"
#include "troupe/actors/node/node_listener.h"
#include "troupe/actors/node/node_troubles.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/node/primary_mover.h"
#include "troupe/actors/node/readiness_source.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/actors/node/watchdog.h"
#include "troupe/actors/node/worker_requests.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/membership/membership.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tasks.h"
#include "troupe/runtime/tls/certificate_notices.h"
#include "troupe/runtime/tls/security.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

// Adds to the options what the membership needs to know: the number of workers, the actor types,
// their roles, and who is an operator.
NodeOptions Announcing(NodeOptions options, const Registry& registry) {
  if (const Authorizer* authorizer = AuthorizerOf(registry)) {
    options.membership.why_no_operator = [authorizer](const std::string& certificate) {
      return WhyNotFor(authorizer, certificate, {Right::Kind::kOperator});
    };
  }
  options.membership.workers = static_cast<uint16_t>(options.workers);
  options.membership.types.clear();
  for (const auto& [id, type] : registry.types()) {
    options.membership.types.push_back({id, type.name, type.options.role, type.durable, false,
                                        SharedOutline(type.outline), type.starts_empty});
  }
  if (options.membership.roles.empty()) {
    const auto roles = registry.roles();
    options.membership.roles.assign(roles.begin(), roles.end());
  }
  return options;
}

Registry AsHostedOn(Machine& machine, Registry registry) {
  registry.MakeProvided();
  registry.RequireProvided();
  return machine.data_directory() == nullptr ? std::move(registry) : registry.OnDisk();
}

absl::Status CheckDisk(Machine& machine, const Registry& registry) {
  if (machine.record_store() != nullptr) return absl::OkStatus();
  DataDirectory* const directory = machine.data_directory();
  const ActorType* durable = registry.FindDurable();
  if (durable == nullptr)
    return directory == nullptr ? absl::OkStatus() : NodeDisk::CheckUnused(*directory);
  return absl::FailedPreconditionError(absl::StrCat(
      "actor type ", durable->name,
      directory == nullptr
          ? " is durable, so its state is kept on disk, but this node has no data "
            "directory: set --data-dir PATH"
          : " is to be kept in the data directory, but this program lacks the module for that: "
            "link troupe::all, or add that module (docs/guide/modules.md)"));
}

// Returns why the node should report that it is not ready, or an empty text. Load balancers send no
// calls at all to such a node. So this takes at least half of the shards of a shard set, and a
// memory-only set counts only if all other sets of the node fail, too.
std::string WhyMostShardsFail(const ClusterState& map, const NodeEntry& node) {
  std::set<size_t> roles;
  for (const uint64_t type : node.types) roles.insert(map.RoleOfType(type));
  std::string why;
  size_t failing = 0;
  for (const size_t role : roles) {
    const RoleEntry& set = map.roles[role];
    size_t lost = 0, waiting = 0;
    for (const ShardEntry& shard :
         std::span(map.shards).subspan(map.FirstShardOf(role), set.shards)) {
      if (shard.primary == 0 || shard.isr.size() < set.min_isr)
        ++(shard.state == ShardState::kLost ? lost : waiting);
    }
    if (2 * (lost + waiting) < set.shards) continue;
    why = absl::StrCat("of the ", set.shards, " shards of role ", Describe(set), ", ", lost,
                       " are lost and ", waiting, " wait for replicas: see `troupe status`");
    if (set.durable || ++failing == roles.size()) return why;
  }
  return "";
}

// Returns the commands by which LOST shards start again without an operator: those whose types all
// start empty, or have no state (docs/protocol.md P3.21). A type that `registry` does not know may
// have state, unless it is retired.
std::vector<Recover> ShardsThatStartEmpty(const ClusterState& map, const Registry& registry) {
  std::vector<bool> hosted(map.roles.size()), stateful(map.roles.size());
  for (const HostedType& type : map.types) {
    const size_t role = map.RoleOfType(type.id);
    const ActorType* known = registry.Find(type.id);
    hosted[role] = true;
    if (!type.starts_empty && (known == nullptr ? !type.retired : known->has_state))
      stateful[role] = true;
  }
  std::vector<Recover> lost;
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const size_t role = map.RoleOf(id);
    if (map.shards[id].state != ShardState::kLost || !hosted[role] || stateful[role]) continue;
    lost.push_back({id, map.shards[id].lineage});
  }
  return lost;
}

constexpr char kUnusableRecordsAdvice[] =
    "; this node knows no other that could replace it. Put the folder back, or restore a backup "
    "into a new cluster, or start this node on an empty data directory";
constexpr char kRebuildNotice[] =
    "; this node votes, and joins when it has copied the readable records, for which its disk "
    "needs as much free room as the folder \"records\" takes";

constexpr absl::Duration kDrainAskLimit = absl::Seconds(2);
constexpr absl::Duration kMovePoll = absl::Milliseconds(20);
// This part of the time limit of a stop is kept for telling the cluster that the node is down.
constexpr absl::Duration kLastWords = absl::Seconds(1);
// How long a removed node waits for its modules and the voters, after it has handed over its
// shards.
constexpr absl::Duration kRemovalPatience = absl::Seconds(20);

// How many shards a draining node still has to hand over. All are 0 if the cluster has no other
// node.
struct StillHeld {
  size_t movable = 0;  // Their primary is on this node, and could move to another one.
  size_t needed = 0;   // They have too few other replicas, and are getting more.
  size_t last = 0;     // They would be lost without this node.
};

// How many in-sync replicas on other nodes a shard must have before this node goes.
enum class Others : uint8_t { kAny, kEnoughToAnswer, kWhole };

StillHeld FindStillHeld(const Membership& membership, Boot boot, Others others) {
  StillHeld held;
  if (membership.IsAlone()) return held;
  const SharedMap map = membership.map();
  const ReplicaNodes replica_nodes(*map);
  const std::vector<size_t> possible = ReplicasWanted(*map, replica_nodes);
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    const ShardEntry& entry = map->shards[id];
    const size_t up = std::ranges::count_if(entry.isr, [&](ReplicaId replica) {
      return replica != boot && replica_nodes.IsUp(replica);
    });
    const size_t can_have = possible[map->RoleOf(id)];
    const size_t due = others == Others::kWhole ? can_have : map->min_isr(id);
    const bool comes_back = others == Others::kEnoughToAnswer && map->IsDurable(id);
    held.movable += entry.primary == boot && up > 0;
    held.needed +=
        others != Others::kAny && Contains(entry.isr, boot) && up < due && due <= can_have;
    held.last += !comes_back && IsLastReplica(entry, replica_nodes, boot);
  }
  return held;
}

constexpr char kUnlinked[] =
    "answers small datagrams, but no connection to it carries a full packet, as with a wrong MTU "
    "or a firewall";

void WriteFigures(const CallsByMethod::value_type& entry,
                  wire::StatusFrame::CallFigures::Builder out) {
  const auto& [totals, recent, last_failure] = entry.second;
  out.setType(entry.first.first);
  out.setMethod(entry.first.second.c_str());
  out.setRecentCalls(recent.calls);
  out.setRecentFailed(recent.failed);
  out.setRecentRefused(recent.refused);
  out.setLastFailure(last_failure.c_str());
  auto took = out.initTook(static_cast<unsigned>(totals.took.size()));
  for (unsigned i = 0; i < took.size(); ++i) took.set(i, totals.took[i]);
  out.setFailed(totals.failed);
  out.setRefused(totals.refused);
  out.setUnanswered(totals.unanswered);
}

void WriteTally(const Tally& tally, wire::StatusFrame::Tally::Builder out) {
  out.setCount(tally.count);
  auto examples = out.initExamples(static_cast<unsigned>(tally.examples.size()));
  for (unsigned i = 0; i < examples.size(); ++i) examples.set(i, tally.examples[i].c_str());
}

}  // namespace

// Tells the program of a node when the node is ready, and why the node has to end.
class NodeOutcome {
 public:
  kj::Promise<void> Ready() { return ready_.promise.addBranch(); }    // Resolves after SetReady().
  kj::Promise<void> Failed() { return failed_.promise.addBranch(); }  // Rejects after Fail().

  // Only the first call of each function has an effect.
  void SetReady() { ready_.fulfiller->fulfill(); }
  void Fail(std::string_view why) { failed_.fulfiller->reject(troupe::Failed(why)); }

 private:
  struct Event {
    Event() : Event(kj::newPromiseAndFulfiller<void>()) {}
    explicit Event(kj::PromiseFulfillerPair<void> pair)
        : fulfiller(kj::mv(pair.fulfiller)), promise(pair.promise.fork()) {}
    kj::Own<kj::PromiseFulfiller<void>> fulfiller;
    kj::ForkedPromise<void> promise;
  };
  Event ready_;
  Event failed_;
};

// One node of the cluster. Connects the node's membership with its workers, and decides
// when the node serves calls, leaves the cluster or joins it again.
//
// Used on the control loop only. Its members are:
//   NodeListener    accepts connections, and hands them to the membership or to a worker
//   NodeDisk        opens the state on disk, and replaces its log by checkpoints
//   NodeWorkers     starts and stops the workers, and runs functions on their event loops
//   WorkerRequests  does what the workers ask of the rest of the node
//   PrimaryMover    moves primaries to other nodes
//   NodeTroubles    notices a full disk and the like
//   Watchdog        deals with workers that an actor blocks
class Node::Impl final : private Membership::Watcher, private NodeSelf {
 public:
  Impl(Machine& machine, const Registry& registry, NodeOptions options);
  ~Impl() noexcept(false);
  KJ_DISALLOW_COPY(Impl);

  // Each of these functions does the work of the function of Node with the same name (node.h).
  absl::Status Start();
  kj::Promise<void> Ready() { return outcome_.Ready(); }
  kj::Promise<void> Failed() { return outcome_.Failed(); }
  // After kStop, the cluster expects the node back, and after kLeave it does not. With kRemoval, an
  // operator has removed the node, which then hands over its shards without a time limit.
  enum class Departure : uint8_t { kStop, kLeave, kRemoval };
  Task<void> End(Departure departure, absl::Duration limit);
  bool will_return() const { return machine_.data_directory() != nullptr; }
  const std::string& address() const { return listener_.address(); }
  Membership& membership() override { return *membership_; }
  bool ready() const;
  bool blocked() const { return workers_.AnyBlocked(); }
  void ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
    workers_.ForEachReplica(look);
  }
  size_t primaries() const;

 private:
  // Implements Membership::Watcher.
  void OnMap(const SharedMap& map) override;
  void OnJoined(Boot boot) override;
  void OnOutcast(const Outcast& outcast) override;
  void OnUnfit(const std::string& why) override { outcome_.Fail(why); }
  void OnCrash(const Bug& bug) override { workers_.OnCrash(bug); }
  void OnClock() override { workers_.OnClock(); }
  // Implements NodeSelf.
  Machine& machine() override { return machine_; }
  const Registry& registry() const override { return registry_; }
  const NodeOptions& options() const override { return options_; }
  NodeWorkers& workers() override { return workers_; }
  uint64_t boot() const override { return boot_; }
  void Fail(std::string_view why) override { outcome_.Fail(why); }
  void OnDiskFailure(std::string_view why) override;
  DiskFigures disk_figures() const override { return troubles_.disk_figures(); }
  kj::Promise<Payload> CollectStatus() override;
  std::string WhyNotReady() const override;

  absl::Status StartMembership();
  void PublishMap();
  kj::Own<Tasks> NewTasks() const {
    return kj::heap<Tasks>(machine_.control().log(), "node task failed");
  }
  Task<void> StartWorkers();
  void StopWorkers();
  kj::Promise<void> OrDiskFailure(kj::Promise<void> work);
  Task<void> WatchDisk();
  Task<void> AwaitRepair(bool repairs);
  bool RejoinIfDamaged();
  Task<void> Depart(Departure departure, absl::Time deadline);
  Task<void> HandOver(Departure departure, absl::Time deadline);
  void LeaveIfRemoved(const ClusterState& map);
  Task<void> Rejoin(Outcast outcast);

  Machine& machine_;
  const std::set<std::string> roles_known_;  // The roles of all actor types in this program.
  Registry registry_;                        // The actor types that this node hosts.
  NodeExtensions extensions_;
  const NodeOptions options_;
  const std::unique_ptr<NodeDisk> disk_;  // Null if the node stores no actors.
  NodeWorkers workers_;
  NodeListener listener_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<WorkerRequests> requests_;  // Null before this process has joined.
  NodeTroubles troubles_;
  // True if this process has received a map in which no voter was missing, since it joined the
  // cluster.
  bool saw_whole_voters_ = false;
  Boot boot_ = 0;
  bool draining_ = false;
  PrimaryMover mover_;
  NodeOutcome outcome_;
  std::unique_ptr<Watchdog> watchdog_;  // Null unless the workers run.
  uint64_t bugs_logged_ = 0;            // The version of the map up to which its bugs are logged.
  kj::Own<Tasks> tasks_;
  bool rejoining_ = false;
  kj::Promise<void> rejoin_ = nullptr;
  kj::Promise<void> removal_ = nullptr;
  bool departed_ = false;
};

Node::Impl::Impl(Machine& machine, const Registry& registry, NodeOptions options)
    : machine_(machine),
      roles_known_(registry.roles()),
      registry_(AsHostedOn(machine, registry.OfRoles(options.membership.roles))),
      options_(Announcing(std::move(options), registry_)),
      disk_(machine.record_store() == nullptr ? nullptr
                                              : std::make_unique<NodeDisk>(machine, options_.disk)),
      workers_(machine, registry_, options_),
      listener_(*this, machine, workers_, registry_, extensions_),
      membership_(std::make_unique<Membership>(machine, options_.membership,
                                               static_cast<Membership::Watcher&>(*this))),
      troubles_(machine, disk_.get(), workers_, listener_),
      mover_(machine.control(), workers_,
             [this] {
               return PrimaryMover::NodeNow{membership_->map(), boot_, draining_};
             }),
      tasks_(NewTasks()) {
  registry_.Extend(*this, extensions_);
}

// Stops the workers before any member is destroyed, because the workers use requests_.
Node::Impl::~Impl() noexcept(false) { workers_.Stop(); }

absl::Status Node::Impl::Start() {
  for (const auto& role : options_.membership.roles) {
    if (roles_known_.contains(role)) continue;
    return absl::NotFoundError(absl::StrCat("this program hosts no types of role ", role,
                                            "; its roles are ", absl::StrJoin(roles_known_, ", ")));
  }
  if (const auto why = workers_.files().WhyTooLow(); !why.empty())
    return absl::ResourceExhaustedError(why);
  if (auto ready = CheckDisk(machine_, registry_); !ready.ok()) return ready;
  if (auto bound = listener_.Bind(options_.membership.listen); !bound.ok()) return bound;
  return StartMembership();
}

absl::Status Node::Impl::StartMembership() {
  const auto open_disk = [this]() -> absl::StatusOr<std::string> {
    if (disk_ == nullptr) return "";
    if (absl::Status opened = disk_->Open(); !opened.ok()) return opened;
    if (!disk_->rebuild()) return "";
    // Without a map, the node might found a cluster over these files. And a single node does not go
    // on without a folder that the operator may only have to put back.
    const SharedMap map = membership_->map();
    if (map == nullptr || (disk_->rebuild() == RecordStore::Keep::kNothing &&
                           AddressesOfNodes(*map, options_.membership.node).empty()))
      return absl::DataLossError(disk_->damage() + kUnusableRecordsAdvice);
    return disk_->damage() + kRebuildNotice;
  };
  if (auto started = membership_->Start(address(), open_disk); !started.ok()) return started;
  if (disk_ != nullptr && disk_->rebuild())
    tasks_->add(
        OrDiskFailure(disk_->Rebuild().AsPromise()).then([this] { membership_->OnDiskReady(); }));
  listener_.Accept(*membership_, *tasks_);
  return absl::OkStatus();
}

bool Node::Impl::ready() const {
  auto map = membership_->map();
  return saw_whole_voters_ && workers_.running() && map && map->IsUp(boot_);
}

std::string Node::Impl::WhyNotReady() const {
  const SharedMap map = membership_->map();
  const NodeEntry* node = map == nullptr ? nullptr : map->FindNode(options_.membership.node);
  if (node == nullptr || node->boot != boot_) return "the cluster does not know this node yet";
  if (node->state == NodeState::kDraining) return "this node is draining";
  if (node->state == NodeState::kLeft) return "this node has left the cluster";
  if (node->state != NodeState::kUp) return "the cluster has marked this node down";
  if (membership_->IsStranded()) return "no majority of the voters answers this node";
  if (std::string why = WhyMostShardsFail(*map, *node); !why.empty()) return why;
  // A cluster that is merely held is ready, so that its operators can reach it.
  if (Restoration::Of(*map).stage == Restoration::Stage::kFilling)
    return "a restore runs, or was interrupted: run `troupe restore` again";
  // Links between nodes outlast their certificates, but no client could connect.
  Host& host = machine_.control();
  if (Security* const security = SecurityOf(host);
      security != nullptr && security->certificates.FirstEnd() < host.clock().WallNow())
    return "a certificate of this node has expired: renew it";
  for (const auto& extension : extensions_) {
    const auto* source = dynamic_cast<const ReadinessSource*>(extension.get());
    if (std::string why = source ? source->WhyNotReady() : ""; !why.empty()) return why;
  }
  return "";
}

size_t Node::Impl::primaries() const {
  auto map = membership_->map();
  if (!map || boot_ == 0) return 0;
  return static_cast<size_t>(std::ranges::count(map->shards, boot_, &ShardEntry::primary));
}

// ---- Membership

void Node::Impl::OnJoined(Boot boot) {
  if (boot_ != 0) {
    return outcome_.Fail(absl::StrCat("this process was node ", options_.membership.node,
                                      " and has been replaced; another process uses its name"));
  }
  boot_ = boot;
  requests_ = std::make_unique<WorkerRequests>(machine_.control(), workers_, *membership_, *tasks_,
                                               static_cast<NodeSelf&>(*this));
  tasks_->add(kj::evalLater([this] { return StartWorkers().AsPromise(); }));
}

Task<void> Node::Impl::StartWorkers() {
  bool has_found_damage = false;
  if (disk_ != nullptr) {
    auto note = [this, &has_found_damage](std::string&& damage) {
      has_found_damage = !damage.empty();
      troubles_.OnDamageFound(damage);
    };
    auto prepared = disk_->Prepare(membership_->map(), boot_, options_.replica.resident_bytes)
                        .AsPromise()
                        .then(kj::mv(note));
    co_await OrDiskFailure(kj::mv(prepared));
  }
  co_await membership_->AwaitClusterTime();
  co_await membership_->ReportLastCrash();
  auto started = workers_.Start(*requests_, disk_.get(), membership_->Introduce());
  co_await started;
  PublishMap();
  tasks_->add(troubles_.Watch());
  watchdog_ =
      std::make_unique<Watchdog>(machine_, workers_, *membership_, options_.membership.build,
                                 [this](std::string why) { outcome_.Fail(why); });
  if (disk_ == nullptr) co_return;
  tasks_->add(OrDiskFailure(disk_->KeepCheckpointing(workers_)));
  tasks_->add(disk_->KeepScrubbing());
  tasks_->add(disk_->KeepWatchingLog());
  tasks_->add(WatchDisk());
  tasks_->add(AwaitRepair(has_found_damage));
}

// The control loop may run on after this, so all that uses the workers ends with them.
void Node::Impl::StopWorkers() {
  watchdog_ = nullptr;
  workers_.Stop();
  tasks_ = NewTasks();
  requests_ = nullptr;  // From now on, requests of the old workers are ignored.
}

// ---- The disk

kj::Promise<void> Node::Impl::OrDiskFailure(kj::Promise<void> work) {
  return work.catch_([this](kj::Exception&& e) -> kj::Promise<void> {
    OnDiskFailure(Words(e));
    return kj::NEVER_DONE;
  });
}

// If the record store is damaged, the node joins again, with all that it can read. Otherwise it
// ends, and its shards go on from their replicas on other nodes.
void Node::Impl::OnDiskFailure(std::string_view why) {
  if (workers_.running() && RejoinIfDamaged()) return;
  outcome_.Fail(absl::StrCat("the state of durable types cannot be saved: ", std::string(why)));
}

// Returns true if the record store is damaged, and the node is about to join again.
bool Node::Impl::RejoinIfDamaged() {
  const absl::Status damage = machine_.record_store()->damage();
  if (damage.ok()) return false;
  OnOutcast({Outcast::Kind::kDamaged, std::string(damage.message()),
             AddressesOfNodes(*membership_->map(), options_.membership.node)});
  return rejoining_;
}

// Keeps the files of a damaged record store until all replicas are whole. If something is whole
// nowhere, they stay for good, because an expert may still find it there.
Task<void> Node::Impl::AwaitRepair(bool repairs) {
  Host& host = machine_.control();
  for (;;) {
    co_await host.timer().afterDelay(ToKj(kRoomLook));
    auto asked = workers_.SumOfStatus();
    const WorkerStatus sum = co_await asked;
    troubles_.OnStatus(sum);
    repairs |= sum.damaged > 0;
    const bool is_whole =
        sum.damaged + sum.restoring + sum.losses.count == 0 && !workers_.AnyBlocked();
    if (!is_whole && sum.whole_nowhere == 0) continue;
    auto released = machine_.record_store()->Release(
        host, is_whole ? RecordStore::OldFiles::kDelete : RecordStore::OldFiles::kLeave);
    co_await OrDiskFailure(kj::mv(released));
    if (!is_whole) continue;
    if (repairs) host.log().Info("all replicas of this node are whole again");
    co_return;
  }
}

// Tells the cluster whether the disk is nearly full, and acts on damage that a scrub has found.
// That waits while joining again would lose a shard that is only in this node's memory.
Task<void> Node::Impl::WatchDisk() {
  while (machine_.record_store()->damage().ok() || membership_->HasLastReplicaInMemory() ||
         !RejoinIfDamaged()) {
    co_await machine_.control().timer().afterDelay(ToKj(kRoomLook));
    const NodeEntry* entry = membership_->map()->FindBoot(boot_);
    const bool low = troubles_.disk_figures().refuses_growth;
    if (entry != nullptr && entry->alive() && entry->disk_is_low != low)
      requests_->Propose(ReportDisk{entry->name, boot_, low});
  }
}

// ---- Maps

void Node::Impl::OnMap(const SharedMap& map) {
  for (const Bug& bug : map->bugs) {
    if (bug.version <= bugs_logged_ || bug.version < boot_ || boot_ == 0) continue;
    machine_.control().log().Error(bug.is_proven() ? "an actor has a bug" : "a node has crashed",
                                   {{"what", Describe(bug, *map)}});
  }
  bugs_logged_ = map->version;
  ServiceBudget::Of(machine_.control()).copy = Restoration::Of(*map).LimitsOutside();
  if (boot_ != 0) {
    const auto* self = map->FindNode(options_.membership.node);
    if (self != nullptr && self->boot > boot_) {
      outcome_.Fail(absl::StrCat("node ", options_.membership.node,
                                 " is now run by another process, which has replaced this one"));
    }
  }
  LeaveIfRemoved(*map);
  PublishMap();
}

void Node::Impl::PublishMap() {
  auto map = membership_->map();
  if (!workers_.running() || !map) return;
  const auto error = kj::runCatchingExceptions([&] {
    for (const auto& extension : extensions_) extension->OnMap(map, membership_->Introduce());
  });
  KJ_IF_MAYBE (e, error) {
    return outcome_.Fail(absl::StrCat("this node cannot start its services: ", Words(*e)));
  }
  workers_.OnMap(map, membership_->Introduce());
  mover_.OnNewMap();
  if (membership_->coordinator() == options_.membership.node) {
    for (const Recover& command : ShardsThatStartEmpty(*map, registry_))
      requests_->Propose(command);
  }
  // Ready() also waits until the cluster has its full set of voters (the nodes that store the
  // cluster map). So in a rolling restart, it is safe to stop the next node once this one is ready,
  // even if that node is a voter that keeps its data only in memory.
  if (map->IsUp(boot_) && VotersAreWhole(*map)) saw_whole_voters_ = true;
  if (ready()) outcome_.SetReady();
}

// ---- Node

Node::Node(Machine& machine, const Registry& registry, NodeOptions options)
    : impl_(std::make_unique<Impl>(machine, registry, std::move(options))) {}
Node::~Node() noexcept(false) = default;

absl::Status Node::Start() { return impl_->Start(); }
kj::Promise<void> Node::Ready() { return impl_->Ready(); }
kj::Promise<void> Node::Failed() { return impl_->Failed(); }
kj::Promise<void> Node::Drain(absl::Duration limit) {
  return impl_->End(impl_->will_return() ? Impl::Departure::kStop : Impl::Departure::kLeave, limit);
}
kj::Promise<void> Node::Leave(absl::Duration limit) {
  return impl_->End(Impl::Departure::kLeave, limit);
}
const std::string& Node::address() const { return impl_->address(); }
Membership& Node::membership() { return impl_->membership(); }
bool Node::ready() const { return impl_->ready(); }
bool Node::blocked() const { return impl_->blocked(); }
void Node::ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
  impl_->ForEachReplica(look);
}
size_t Node::primaries() const { return impl_->primaries(); }

// ---- Shutting down in order (docs/protocol.md P2.13)

// Waits until other nodes have taken over the shards of this node. After the deadline, continues to
// wait only if shards would be lost without this node.
Task<void> Node::Impl::HandOver(Departure departure, absl::Time deadline) {
  auto& host = machine_.control();
  const bool stops = departure == Departure::kStop;
  const Others others = stops                            ? Others::kEnoughToAnswer
                        : departure == Departure::kLeave ? Others::kAny
                                                         : Others::kWhole;
  for (;;) {
    // Ask again whenever the node is up, because a readmission also makes a draining node up.
    if (membership_->map()->IsUp(boot_) && !membership_->IsStranded()) {
      const auto limit = std::clamp(deadline - host.clock().Now(), kMovePoll, kDrainAskLimit);
      auto asked = membership_->Submit(troupe::Drain{options_.membership.node, boot_, stops}, limit)
                       .catch_([&host](kj::Exception&& e) {
                         host.log().Info("drain is not recorded yet", {{"reason", Words(e)}});
                       });
      co_await asked;
    }
    const StillHeld held = FindStillHeld(*membership_, boot_, others);
    if (held.last + held.movable + held.needed == 0) co_return;
    if (host.clock().Now() > deadline || (stops && membership_->IsStranded())) {
      if (held.last == 0) {
        host.log().Warning("exiting before all shards are handed over",
                           {{"left", std::max(held.movable, held.needed)}});
        co_return;
      }
      membership_->SayStays(
          absl::StrCat("no other node has a replica yet of ", held.last, " of its shards"));
    }
    mover_.MoveNow();
    co_await host.timer().afterDelay(ToKj(kMovePoll));
  }
}

Task<void> Node::Impl::Depart(Departure departure, absl::Time deadline) {
  auto& host = machine_.control();
  const auto time_left = [&] { return std::max(deadline - host.clock().Now(), {}); };
  const bool stops = departure == Departure::kStop;
  const absl::Duration kept = stops ? std::min(kLastWords, time_left() / 4) : absl::ZeroDuration();
  host.log().Info("draining", {{"shards", primaries()}});
  co_await HandOver(departure, deadline - kept);
  deadline =
      std::min(deadline, departure == Departure::kRemoval ? host.clock().Now() + kRemovalPatience
                                                          : absl::InfiniteFuture());
  kj::Vector<kj::Promise<void>> drains;
  for (const auto& extension : extensions_) drains.add(extension->Drain());
  auto drained =
      kj::joinPromises(drains.releaseAsArray())
          .exclusiveJoin(host.timer().afterDelay(ToKj(std::max(time_left() - kept, {}))));
  co_await drained;
  auto gone = stops ? membership_->Stop(time_left()) : membership_->Leave(time_left());
  co_await gone;
  departed_ = true;
  host.log().Info(stops ? "stopped: the cluster expects this node back" : "left the cluster");
}

// A process that is joining first tries to finish that. Its request to join cannot be taken back,
// and other nodes may need its vote in order to shut down.
Task<void> Node::Impl::End(Departure departure, absl::Duration limit) {
  auto& host = machine_.control();
  draining_ = true;
  removal_ = nullptr;
  const absl::Time began = host.clock().Now();
  while (boot_ == 0 && membership_->map() && host.clock().Now() < began + kDrainAskLimit)
    co_await host.timer().afterDelay(ToKj(kMovePoll));
  if (boot_ == 0 || !membership_->map()) co_return;
  if (!departed_) co_await Depart(departure, began + limit);
  if (disk_ != nullptr) {
    auto noted =
        disk_->EndLog().AsPromise().exclusiveJoin(host.timer().afterDelay(ToKj(kDrainAskLimit)));
    co_await noted;
  }
  StopWorkers();
}

// Begins to leave if an operator has removed this node. Afterwards the process idles instead of
// ending, because its supervisor would start it again, and it would then join again.
void Node::Impl::LeaveIfRemoved(const ClusterState& map) {
  const NodeEntry* self = map.FindBoot(boot_);
  if (draining_ || self == nullptr || self->state != NodeState::kDraining) return;
  draining_ = true;
  machine_.control().log().Info("an operator removes this node: it hands over all that it has");
  removal_ = kj::evalLater(
                 [this] { return Depart(Departure::kRemoval, absl::InfiniteFuture()).AsPromise(); })
                 .then([this] {
                   membership_->SetNotice("this node was removed from the cluster: stop it");
                   machine_.control().log().Info(membership_->notice());
                 })
                 .eagerlyEvaluate([this](kj::Exception&& e) {
                   outcome_.Fail(absl::StrCat("leaving the cluster failed: ", Words(e)));
                 });
}

// ---- Joining again
//
// A node joins a cluster as if its process were new, after the old cluster has marked it down or
// forgotten it, after it has given up a cluster that it had founded alone, or after it has found
// its files damaged (docs/protocol.md P2.11, P2.12, P2.14, P3.31).

// Called by membership_ when this node must leave its cluster and join again. Rejoin() destroys
// membership_, so it must not run within this call, and is deferred to a promise.
void Node::Impl::OnOutcast(const Outcast& outcast) {
  if (draining_ || rejoining_) return;
  // If the workers do not run yet, do nothing. membership_ calls this function again later.
  if (outcast.kind != Outcast::Kind::kPutOut && !workers_.running()) return;
  // A blocked worker cannot be stopped. The watchdog ends the process if it stays blocked.
  if (outcast.keeps_vote() && workers_.AnyBlocked()) return;
  rejoining_ = true;
  auto& host = machine_.control();
  auto idle = outcast.kind != Outcast::Kind::kAlone
                  ? kj::evalLater([] { return true; })
                  : workers_.SumOfStatus(WorkerAdmission::kTakesNone).then([](WorkerStatus&& sum) {
                      return sum.answered == 0 && sum.activations == 0 && sum.stored_actors == 0 &&
                             sum.restoring == 0;
                    });
  rejoin_ = idle.then([this, outcast, &host](bool idle) -> kj::Promise<void> {
                  if (idle && !draining_) return Rejoin(outcast).AsPromise();
                  if (outcast.kind != Outcast::Kind::kAlone) return kj::READY_NOW;
                  const std::string notice = absl::StrCat(
                      outcast.why,
                      "; it has state or has answered calls, so it continues alone. To let it "
                      "join, stop it and start it again with --join ",
                      outcast.addresses.front(),
                      machine_.data_directory() == nullptr ? "" : " on an empty data directory");
                  if (membership_->notice() != notice) host.log().Error(notice);
                  membership_->SetNotice(notice);
                  return workers_.SumOfStatus(WorkerAdmission::kTakesCalls).ignoreResult();
                })
                .then([this] { rejoining_ = false; })
                .eagerlyEvaluate([this](kj::Exception&& e) {
                  outcome_.Fail(absl::StrCat("joining again failed: ", Words(e)));
                });
}

// Joins the cluster like a new process, but keeps the port and the lock of the data directory.
Task<void> Node::Impl::Rejoin(Outcast outcast) {
  machine_.control().log().Warning(
      "stops serving and joins again",
      {{"reason", outcast.why}, {"by", absl::StrJoin(outcast.addresses, ",")}});
  StopWorkers();
  for (const auto& extension : extensions_) extension->Stop();
  saw_whole_voters_ = false;
  boot_ = 0;
  auto options = options_.membership;
  options.joins_only = true;
  options.advertise = membership_->Introduce().address;
  options.gossip_keys = membership_->gossip_keys();  // They may have changed since the start.
  options.seeds.insert(options.seeds.end(), outcast.addresses.begin(), outcast.addresses.end());
  membership_ = nullptr;  // Closes the old membership's socket.
  membership_ = std::make_unique<Membership>(machine_, std::move(options),
                                             static_cast<Membership::Watcher&>(*this));
  if (disk_ != nullptr) {
    co_await disk_->Close();
    // The shards of a cluster that is given up must not become replicas of another's (P3.19).
    if (outcast.kind == Outcast::Kind::kAlone) co_await disk_->Erase();
  }
  if (!outcast.keeps_vote()) co_await Membership::ForgetCluster(machine_);
  const absl::Status started = StartMembership();
  if (!started.ok()) co_await troupe::Fail(troupe::Failed(std::string(started.message())));
}

// ---- The answer to `troupe status`

kj::Promise<Payload> Node::Impl::CollectStatus() {
  return workers_.SumOfStatus().then([this](WorkerStatus&& sum) {
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::StatusFrame>();
    troubles_.OnStatus(sum);
    out.setNode(options_.membership.node.c_str());
    out.setBoot(boot_);
    out.setCoordinator(membership_->coordinator().c_str());
    out.setMapVersion(membership_->map()->version);
    std::vector<std::string> notices{membership_->notice(), membership_->LinkTroubles()};
    notices.push_back(membership_->ClockTrouble());
    for (std::string& trouble : troubles_.Notices()) notices.push_back(std::move(trouble));
    for (std::string& trouble : sum.Notices()) notices.push_back(std::move(trouble));
    std::erase(notices, "");
    out.setNotice(absl::StrJoin(notices, ". ").c_str());
    out.setActors(sum.activations);
    out.setStoredActors(sum.stored_actors);
    out.setServing(sum.serving);
    out.setCalls(sum.answered);
    out.setSuspended(sum.suspended);
    auto suspended = out.initSuspendedActors(static_cast<unsigned>(sum.suspended_actors.size()));
    for (unsigned i = 0; i < suspended.size(); ++i) {
      suspended.set(i, sum.suspended_actors[i].c_str());
    }
    auto stalled = out.initStalled(static_cast<unsigned>(sum.stalled.size()));
    for (unsigned i = 0; i < stalled.size(); ++i) {
      stalled[i].setShard(sum.stalled[i].shard);
      stalled[i].setMilliseconds(
          static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.stalled[i].since)));
    }
    auto top = out.initTop(static_cast<unsigned>(sum.top.size()));
    for (unsigned i = 0; i < top.size(); ++i) {
      top[i].setKind(static_cast<uint8_t>(sum.top[i].kind));
      top[i].setName(sum.top[i].name.c_str());
      top[i].setValue(sum.top[i].value);
    }
    StatusOfNode status{out, machine_.control().clock().Now()};
    for (const auto& extension : extensions_) extension->AddStatus(status);
    const MachineFigures figures = machine_.figures();
    auto checkup = out.initCheckup();
    checkup.setVersion(kVersion);
    checkup.setWallClock(absl::ToUnixMillis(machine_.control().clock().WallNow()));
    checkup.setOpenFiles(figures.open_files);
    checkup.setFilesMax(figures.files_max);
    checkup.setMemory(workers_.memory().used_bytes());
    checkup.setMemoryMax(workers_.memory().limit_bytes());
    checkup.setDiskFree(figures.disk_free);
    checkup.setDiskSize(figures.disk_size);
    checkup.setDiskReserve(figures.disk_free - figures.disk_room);
    checkup.setDiskIsLow(troubles_.disk_figures().refuses_growth);
    checkup.setMemoryIsFull(workers_.memory().level() >= MemoryLevel::kFull);
    checkup.setIsStranded(membership_->IsStranded());
    checkup.setRecentKills(figures.recent_kills);
    checkup.setLosses(sum.losses.count);
    if (figures.certificates_end != absl::InfiniteFuture()) {
      checkup.setCertificatesEnd(absl::ToUnixSeconds(figures.certificates_end));
    }
    checkup.setTrust(TrustFingerprint(machine_.control()));
    checkup.setChecksRights(AuthorizerOf(registry_) != nullptr);
    checkup.setSteadyMs(static_cast<uint64_t>(absl::ToInt64Milliseconds(troubles_.SteadyFor())));
    checkup.setWorkers(static_cast<uint32_t>(options_.workers));
    auto by_method = out.initCallFigures(static_cast<unsigned>(sum.calls.size()));
    unsigned next_figures = 0;
    for (const auto& entry : sum.calls) WriteFigures(entry, by_method[next_figures++]);
    out.setBlockedMs(static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.blocked)));
    auto turns = out.initLongTurns(static_cast<unsigned>(sum.long_turns.size()));
    for (unsigned i = 0; i < turns.size(); ++i) {
      turns[i].setText(sum.long_turns[i].text.c_str());
      turns[i].setMilliseconds(
          static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.long_turns[i].since)));
    }
    WriteTally(sum.paused_runs, out.initPausedRuns());
    WriteTally(sum.dead_letters, out.initDeadLetters());
    out.setNewDeadLetters(sum.new_dead_letters);
    auto types = out.initTypes(static_cast<unsigned>(registry_.types().size()));
    unsigned next_type = 0;
    for (const auto& [id, type] : registry_.types()) {
      types[next_type].setId(id);
      types[next_type++].setName(type.name.c_str());
    }
    const auto members = membership_->members();
    auto list = out.initMembers(static_cast<unsigned>(members.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list[i].setName(members[i].name.c_str());
      // Gossip and the map may mean different processes of a node. A new process that has not
      // joined yet is alive, but does not replace the old one. A process that has joined is not
      // dead, although gossip may know only the old one. Both are shown as starting.
      const NodeEntry* entry = membership_->map()->FindNode(members[i].name);
      const Boot boot = members[i].boot;
      const bool up = entry != nullptr && entry->state == NodeState::kUp;
      const bool replaced = members[i].state == "alive" ? entry != nullptr && boot == 0
                                                        : up && boot != 0 && boot < entry->boot;
      list[i].setState(replaced ? "starting" : members[i].state.c_str());
      list[i].setAddress(members[i].address.c_str());
      list[i].setTrouble(members[i].unlinked ? kUnlinked : sum.slow[members[i].name].why.c_str());
    }
    return Payload::Of(message);
  });
}

}  // namespace troupe
