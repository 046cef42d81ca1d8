#include "troupe/actors/node.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/node/empty_starts.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

NodeOptions Announcing(NodeOptions options, const Registry& registry) {
  if (const Authorizer* authorizer = AuthorizerOf(registry)) {
    options.membership.why_no_operator = [authorizer](const std::string& certificate) {
      return WhyNotFor(authorizer, certificate, {Right::Kind::kOperator});
    };
  }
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
          ? " is $Troupe.durable, so its state is kept on disk, but this node has no data "
            "directory: set --data-dir PATH"
          : " is to be kept in the data directory, but this program lacks the module for that: "
            "link troupe::all, or add With<troupe::Disk>()"));
}

// A node that is not ready gets no calls at all. So a few shards do not count, and neither do
// memory-only types while others work.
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
                       " are lost and ", waiting, " wait for copies: see `troupe status`");
    if (set.durable || ++failing == roles.size()) return why;
  }
  return "";
}

}  // namespace

Node::Impl::Impl(Machine& machine, const Registry& registry, NodeOptions options)
    : machine_(machine),
      roles_known_(registry.roles()),
      registry_(AsHostedOn(machine, registry.OfRoles(options.membership.roles))),
      options_(Announcing(std::move(options), registry_)),
      disk_(machine.record_store() == nullptr ? nullptr
                                              : std::make_unique<NodeDisk>(machine, options_.disk)),
      workers_(machine, registry_, options_),
      listener_(machine, workers_, registry_, extensions_),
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
    return disk_->damage();
  };
  if (auto started = membership_->Start(address(), open_disk); !started.ok()) return started;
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
  if (node->state != NodeState::kUp) return "the cluster has excluded this node";
  if (membership_->IsStranded()) return "no majority of the voters answers this node";
  return WhyMostShardsFail(*map, *node);
}

size_t Node::Impl::primaries() const {
  auto map = membership_->map();
  if (!map || boot_ == 0) return 0;
  return static_cast<size_t>(std::ranges::count(map->shards, boot_, &ShardEntry::primary));
}

// ---- Membership

void Node::Impl::OnRegistered(Boot boot) {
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
  if (disk_ != nullptr) {
    if (!disk_->damage().empty()) troubles_.OnRebuild(disk_->damage());
    co_await OrDiskFailure(disk_->Prepare(membership_->map()->cluster));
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
}

// ---- The disk

kj::Promise<void> Node::Impl::OrDiskFailure(kj::Promise<void> work) {
  return work.catch_([this](kj::Exception&& e) -> kj::Promise<void> {
    OnDiskFailure(Words(e));
    return kj::NEVER_DONE;
  });
}

// The shards of a node that ends go on from their replicas on other nodes.
void Node::Impl::OnDiskFailure(std::string_view why) {
  if (ReplaceDamagedFiles()) return;
  outcome_.Fail(absl::StrCat("the state of durable types cannot be saved: ", std::string(why),
                             machine_.record_store()->damage().ok() ? "" : kDamagedLastCopyAdvice));
}

// Returns true if the record store is damaged, and the node is about to join again without it.
bool Node::Impl::ReplaceDamagedFiles() {
  const absl::Status damage = machine_.record_store()->damage();
  if (damage.ok() || membership_->HasLastCopy()) return false;
  OnOutcast({Outcast::Kind::kDamaged, std::string(damage.message()),
             AddressesOfNodes(*membership_->map(), options_.membership.node)});
  return joining_anew_;
}

// Tells the cluster whether the disk is nearly full, and acts on damage that a scrub has found.
Task<void> Node::Impl::WatchDisk() {
  while (!ReplaceDamagedFiles()) {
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

}  // namespace troupe
