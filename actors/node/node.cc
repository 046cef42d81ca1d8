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
#include "troupe/actors/replication/store_seal.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/status.h"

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
                                        SharedOutline(type.outline), type.memory_only,
                                        type.starts_empty});
  }
  if (options.membership.roles.empty()) {
    const auto roles = registry.roles();
    options.membership.roles.assign(roles.begin(), roles.end());
  }
  return options;
}

absl::Status CheckDisk(Machine& machine, const Registry& registry) {
  constexpr char kAdvice[] = "link troupe::all, or add With<troupe::Disk>()";
  const bool has_directory = machine.data_directory() != nullptr;
  if (machine.record_store() == nullptr) {
    if (const ActorType* durable = registry.FindDurable()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "actor type ", durable->name, " is $Troupe.durable, so its state is kept on disk, but ",
          has_directory ? absl::StrCat("this program lacks the module for that: ", kAdvice)
                        : "this node has no data directory: set --data-dir PATH"));
    }
    if (!has_directory) return absl::OkStatus();
    const auto is_logged = [](const auto& type) { return !type.second.memory_only; };
    if (std::ranges::any_of(registry.types(), is_logged)) {
      machine.control().log().Warning(
          "the data directory keeps no actors, because this program lacks the module for that",
          {{"advice", kAdvice}});
    }
  }
  return CheckSeal(machine);
}

// A few shards do not count: if all nodes were then taken out of service, all calls would fail.
std::string WhyMostShardsFail(const ClusterState& map, const NodeEntry& node) {
  std::set<size_t> roles;
  for (const uint64_t type : node.types) roles.insert(map.RoleOfType(type));
  for (const size_t role : roles) {
    const RoleEntry& set = map.roles[role];
    size_t lost = 0, waiting = 0;
    for (const ShardEntry& shard :
         std::span(map.shards).subspan(map.FirstShardOf(role), set.shards)) {
      if (shard.primary == 0 || shard.isr.size() < set.min_isr)
        ++(shard.state == ShardState::kLost ? lost : waiting);
    }
    if (2 * (lost + waiting) < set.shards) continue;
    return absl::StrCat("of the ", set.shards, " shards of role ", Describe(set), ", ", lost,
                        " are lost and ", waiting, " wait for copies: see `troupe status`");
  }
  return "";
}

}  // namespace

Node::Impl::Impl(Machine& machine, const Registry& registry, NodeOptions options)
    : machine_(machine),
      roles_known_(registry.roles()),
      registry_(registry.OfRoles(options.membership.roles)),
      options_(Announcing(std::move(options), registry_)),
      workers_(machine, registry_, options_),
      listener_(machine, workers_, registry_, extensions_),
      membership_(std::make_unique<Membership>(machine, options_.membership,
                                               static_cast<Membership::Watcher&>(*this))),
      troubles_(machine, workers_, listener_),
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
  const auto open_redo_log = [this]() -> absl::StatusOr<Id128> {
    redo_log_ = nullptr;
    for (const auto& module : registry_.modules()) {
      if (auto opened = module->OpenRedoLog(*this, redo_log_); !opened.ok()) return opened;
    }
    return redo_log_ == nullptr ? Id128() : redo_log_->id();
  };
  if (auto started = membership_->Start(address(), open_redo_log); !started.ok()) return started;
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
    return outcome_.Fail(absl::StrCat("this process was boot ", boot_, " of node ",
                                      options_.membership.node,
                                      " and has been replaced; another process uses its name"));
  }
  boot_ = boot;
  requests_ = std::make_unique<WorkerRequests>(machine_.control(), workers_, *membership_, *tasks_,
                                               static_cast<NodeSelf&>(*this));
  kj::Promise<void> sealed = kj::READY_NOW;
  if (registry_.FindDurable() != nullptr) {
    sealed = Seal(machine_).catch_([this](kj::Exception&& e) -> kj::Promise<void> {
      requests_->OnDiskFailure(Words(e));
      return kj::NEVER_DONE;
    });
  }
  auto reported = sealed.then([this] { return membership_->ReportLastCrash(); });
  auto started = reported.then([this, introduction = membership_->Introduce()] {
    return workers_.Start(*requests_, redo_log_.get(), introduction);
  });
  tasks_->add(started.then([this] {
    PublishMap();
    tasks_->add(troubles_.Watch());
    watchdog_ =
        std::make_unique<Watchdog>(machine_, workers_, *membership_, options_.membership.build,
                                   [this](std::string why) { outcome_.Fail(why); });
  }));
}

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
      outcome_.Fail(absl::StrCat("node ", options_.membership.node, " is registered as boot ",
                                 self->boot, " by another process; this one was boot ", boot_));
    }
  }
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
kj::Promise<void> Node::Drain(absl::Duration limit) { return impl_->Drain(limit); }
const std::string& Node::address() const { return impl_->address(); }
Membership& Node::membership() { return impl_->membership(); }
bool Node::ready() const { return impl_->ready(); }
bool Node::blocked() const { return impl_->blocked(); }
void Node::ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
  impl_->ForEachReplica(look);
}
size_t Node::primaries() const { return impl_->primaries(); }

}  // namespace troupe
