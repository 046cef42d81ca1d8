#include "troupe/testing/harness.h"

#include <algorithm>
#include <exception>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/user_code.h"
#include "troupe/testing/watched_actor.h"
#include "troupe/watches/protocol/shard_watches.h"
#include "troupe/watches/protocol/watch_methods.h"
#include "troupe/watches/watches.h"

namespace troupe::testing {
namespace {

constexpr const char kClient[] = "test";
constexpr size_t kHarnessNodesMax = 26;
constexpr size_t kTurnsPrinted = 20;
constexpr absl::Duration kLook = absl::Milliseconds(20);
constexpr absl::Duration kDown = absl::Seconds(1);  // How long a killed node stays down.
// Time limit for steps that normally take much less.
constexpr absl::Duration kPatience = absl::Minutes(1);

[[noreturn]] void Refuse(const std::string& why) { Throw(Failed(why)); }

// After a start, a durable shard serves only after one lease. The test must not see that time.
void AwaitFirstLeases(sim::Cluster& cluster) {
  cluster.Run(cluster.options().node.replica.lease + absl::Milliseconds(50));
}

constexpr absl::Duration kNoticeTime = absl::Milliseconds(20);

std::string Disguised(const std::string& key) { return "harness-" + key; }

class UserAdmission final : public Interceptor {
  void Before(CallInfo& call) override {
    for (const char* key : {kUser, kUserClaims, kCallerAddress}) {
      const std::string value(call.metadata.Find(Disguised(key)));
      if (value.empty()) continue;
      call.received = call.metadata = call.metadata.With(Disguised(key), "").With(key, value);
    }
  }
};

}  // namespace

Harness::Harness(HarnessOptions options, GoogleTest google_test)
    : options_(std::move(options)),
      google_test_(google_test),
      exceptions_before_(std::uncaught_exceptions()),
      watch_(options_.renewal) {
  if (options_.nodes < 1 || options_.nodes > kHarnessNodesMax) {
    Refuse(absl::StrCat("a harness has 1 to ", kHarnessNodesMax, " nodes, got ", options_.nodes));
  }
  watch_.now = [this] { return world_->Now(); };
  watch_.after = [this](absl::Duration delay, kj::Function<void()> step) {
    world_->After(delay, kj::mv(step));
  };
  watch_.cut_callers = [this](const ActorId& actor) { CutCallers(actor); };
  watch_.kill_node = [this](const ActorId& actor) { KillNodeWhenWhole(actor); };
  watch_.report = [this](const std::string& why) { google_test_.fail(why); };
}

Harness::~Harness() noexcept {
  const bool thrown = std::uncaught_exceptions() > exceptions_before_;
  if (!thrown) CheckFaults();
  if (thrown || google_test_.has_failed()) PrintTurns();
  cluster_ = nullptr;
}

void Harness::RequireNoNodes() const {
  if (cluster_) Refuse("Provide() comes before the first Get(), because the nodes have started");
}

sim::Cluster& Harness::cluster() {
  if (cluster_) return *cluster_;
  if (registry_.types().empty()) {
    Refuse("nothing is hosted here yet; call harness.Host<YourActor>() first");
  }
  registry_.MakeProvided();
  registry_.RequireProvided();
  auto options = options_.cluster;
  options.seed = options_.seed;
  options.on_disk = true;
  // With zero, the nodes follow AdvanceWallClocks() at once, and never hold expiry after it.
  options.node.membership.clock_patience = absl::ZeroDuration();
  options.nodes.clear();
  for (size_t i = 0; i < options_.nodes; ++i) {
    options.nodes.emplace_back(1, static_cast<char>('a' + i));
  }
  auto failure = kj::runCatchingExceptions(
      [&] { cluster_ = std::make_unique<sim::Cluster>(options, registry_); });
  KJ_IF_MAYBE (e, failure) {
    Refuse(
        absl::StrCat("the nodes do not start; a thread can have only one Harness, LocalNode or "
                     "other KJ event loop at a time: ",
                     Words(*e)));
  }
  world_ = &cluster_->world();
  start_ = world_->Now();
  client_ = &cluster_->AddClient(kClient);
  if (!cluster_->AwaitStable()) {
    Refuse(absl::StrCat("the nodes did not found a cluster: ", cluster_->Describe()));
  }
  AwaitFirstLeases(*cluster_);
  return *cluster_;
}

Client& Harness::client() {
  cluster();
  return *client_;
}

// ---- Hosted types

void Harness::HostAll(const Version& version) {
  for (const internal::HostedClass& hosted : version.classes_) AddType(hosted);
}

void Harness::AddType(internal::HostedClass hosted) {
  const uint64_t id = hosted.schema.getProto().getId();
  const std::string name = hosted.schema.getShortDisplayName().cStr();
  if (cluster_) {
    Refuse(absl::StrCat("the nodes are running already; call Host() or Fake() for ", name,
                        " before the first Get(), or use Update()"));
  }
  if (watch_.types.contains(id)) {
    Refuse(absl::StrCat(
        name,
        " is hosted already; call Host() before the first Fake() or StandIn() for its interface"));
  }
  Watch::Type& type = watch_.types[id] = {std::move(hosted), name};
  KJ_ON_SCOPE_FAILURE(watch_.types.erase(id));
  AddTo(first_program_, type);
  type.hosted = registry_.Find(id);
}

void Harness::AddTo(Program& program, const Watch::Type& type) {
  type.add_to(program.registry, [this, &type] { return kj::heap<WatchedActor>(watch_, type); });
  program.classes[type.schema.getProto().getId()] = &type;
}

FakeActor& Harness::AddFake(ActorId actor) {
  auto& stand_in = watch_.stand_ins[actor];
  if (stand_in.object != nullptr) {
    Refuse(absl::StrCat(watch_.NameOf(actor),
                        " has a stand-in already, so it cannot have a fake, too"));
  }
  if (!stand_in.fake) {
    const auto& type = watch_.types.at(actor.type);
    stand_in.fake =
        std::make_unique<FakeActor>(actor, watch_.NameOf(actor), type.schema, watch_.log);
  }
  return *stand_in.fake;
}

void Harness::AddStandIn(ActorId actor, ActorBase& object) {
  auto& stand_in = watch_.stand_ins[actor];
  if (stand_in.object != nullptr || stand_in.fake) {
    Refuse(absl::StrCat(watch_.NameOf(actor), " has a stand-in already"));
  }
  stand_in.object = &object;
}

void Harness::RequireHosted(capnp::InterfaceSchema schema) const {
  if (watch_.types.contains(schema.getProto().getId())) return;
  const std::string name = schema.getShortDisplayName().cStr();
  std::vector<std::string> hosted;
  for (const auto& [id, type] : registry_.types()) hosted.push_back(type.name);
  Refuse(absl::StrCat(
      "no ", name, " is hosted here; call harness.Host<", name, "Actor>(), or harness.Fake<", name,
      ">(key), first. Hosted are: ", hosted.empty() ? "none" : absl::StrJoin(hosted, ", ")));
}

absl::Time Harness::Now() {
  return cluster().world().machine(cluster().names().front()).control().clock().WallNow();
}

// ---- Calls

void Harness::RequireCodeOfTest() {
  Require(!UserCode::Current(), "an actor cannot let the harness's time pass: use co_await");
}

void Harness::ThrowStillWaiting(absl::Duration limit) {
  auto& world = cluster_->world();
  const std::string open = watch_.log.DescribeOpen(world.Now());
  std::string why =
      absl::StrCat("Await: no answer after ", absl::FormatDuration(limit), " of virtual time, ",
                   absl::FormatDuration(world.Now() - start_), " after the start. ",
                   open.empty() ? "No turn is running: the awaited promise is not a call, or the "
                                  "call does not reach its actor."
                                : absl::StrCat("Turns that have not ended:", open));
  if (!cluster_->stable()) absl::StrAppend(&why, "\nThe cluster: ", cluster_->Describe());
  Refuse(why);
}

// ---- Time

void Harness::Advance(absl::Duration duration) {
  RequireCodeOfTest();
  if (duration < absl::ZeroDuration()) {
    Refuse(absl::StrCat("time does not go back, got ", absl::FormatDuration(duration)));
  }
  cluster().Run(duration + kLook);
}

void Harness::AdvanceWallClocks(absl::Duration duration) {
  // An idle shard looks at the wall clock only once a second, so the end of `duration` really
  // passes.
  const absl::Duration passing =
      std::clamp(duration, absl::ZeroDuration(), absl::Milliseconds(1100));
  wall_ahead_ += duration - passing;
  for (const auto& name : cluster().names()) cluster().world().SetWallClock(name, wall_ahead_);
  Advance(passing);
}

// ---- Objects and nodes

void Harness::Restart(const Whom& whom) {
  const ActorId& actor = whom.id;
  std::vector<WatchedActor*> leaving;
  for (auto* object : watch_.objects) {
    if (object->id() == actor) leaving.push_back(object);
  }
  for (auto* object : leaving) object->Leave();
  const bool gone = cluster().RunUntil(
      [&] {
        return std::none_of(leaving.begin(), leaving.end(),
                            [&](auto* object) { return watch_.objects.contains(object); });
      },
      kPatience);
  if (gone) return;
  Refuse(absl::StrCat("Restart: ", watch_.NameOf(actor), " has not gone after ",
                      absl::FormatDuration(kPatience), " of virtual time; turns that have not ",
                      "ended:", watch_.log.DescribeOpen(cluster().world().Now())));
}

void Harness::RequireSpareNodes(const char* what) const {
  if (options_.nodes >= 3) return;
  Refuse(absl::StrCat(what,
                      " needs at least 3 nodes, so that another node can take over the actor: use "
                      "Harness harness({.nodes = 3}), got ",
                      options_.nodes));
}

void Harness::Failover(const Whom& whom) {
  const ActorId& actor = whom.id;
  RequireSpareNodes("Failover");
  std::string killed;
  const bool over = cluster().RunUntil(
      [&] {
        if (!cluster().stable()) return false;
        if (!killed.empty()) return cluster().has(killed);
        killed = KillNodeOf(actor);
        return false;
      },
      kPatience);
  if (!over) Refuse(absl::StrCat("Failover: no node took over; ", cluster().Describe()));
}

std::string Harness::KillNodeOf(const ActorId& actor) {
  const std::string name = cluster_->PrimaryOf(actor);
  // The node keeps its disk, as if a supervisor restarted its process.
  cluster_->Kill(name, SimDiskAfter::kKeep);
  world_->After(kDown, [this, name] {
    if (!cluster_->has(name)) cluster_->Restart(name);
  });
  return name;
}

// Kills the actor's node, but first waits until all other nodes are back, because two nodes
// together may have the only replicas of a shard.
void Harness::KillNodeWhenWhole(const ActorId& actor) {
  if (cluster_->stable()) {
    KillNodeOf(actor);
  } else {
    world_->After(absl::Milliseconds(10), [this, actor] { KillNodeWhenWhole(actor); });
  }
}

// Resets all connections to the actor's node, and cuts its links for a moment, so that answers
// under way are lost.
void Harness::CutCallers(const ActorId& actor) {
  const std::string name = cluster_->PrimaryOf(actor);
  std::vector<std::string> callers = cluster_->names();
  std::erase(callers, name);
  callers.push_back(kClient);
  for (const auto& caller : callers) {
    world_->Partition(caller, name);
    world_->ResetConnections(caller, name);
  }
  world_->After(2 * options_.cluster.world.link.latency_max, [this, name, callers] {
    for (const auto& caller : callers) world_->Heal(caller, name);
  });
}

// ---- Updates

const Harness::Program& Harness::Derive(const Program& earlier, const Version& version) {
  // No type has this role, so the copy has all but the types.
  Program& program =
      later_programs_.emplace_back(Program{{}, earlier.registry.OfRoles({"no such role"})});
  for (const internal::HostedClass& hosted : version.classes_) {
    const uint64_t id = hosted.schema.getProto().getId();
    Watch::Type& type = watch_.later_classes.emplace_back(
        Watch::Type{hosted, hosted.schema.getShortDisplayName().cStr()});
    AddTo(program, type);
    type.hosted = program.registry.Find(id);
    watch_.types.try_emplace(id, type);
  }
  for (const auto& [id, type] : earlier.classes) {
    if (!program.classes.contains(id)) AddTo(program, *type);
  }
  return program;
}

void Harness::RestartWith(const std::string& node, const Program& program) {
  programs_of_nodes_[node] = &program;
  cluster().SetProgram(node, program.registry);
  if (const absl::Status started = cluster().TryRestart(node); !started.ok())
    Refuse(absl::StrCat("node ", node, " does not run the new version: ", started.message()));
}

void Harness::Update(const Version& version) {
  for (const std::string& node : std::vector(cluster().names())) UpdateNode(node, version);
}

void Harness::UpdateNode(const std::string& node, const Version& version) {
  if (std::ranges::count(cluster().names(), node) == 0) {
    Refuse(absl::StrCat("there is no node \"", node,
                        "\" to update; the nodes are: ", absl::StrJoin(cluster().names(), ", ")));
  }
  const auto updated = programs_of_nodes_.find(node);
  const Program& program =
      Derive(updated == programs_of_nodes_.end() ? first_program_ : *updated->second, version);
  const auto has_ended = [&] { return !cluster().has(node); };
  const auto await = [&](const std::function<bool()>& done) {
    if (cluster().RunUntil(done, kPatience)) return;
    Refuse(absl::StrCat("the update of node ", node, " does not end: ", cluster().Describe()));
  };
  // A workflow that the test has just started must take its first steps with the old code.
  Advance(absl::ZeroDuration());
  if (!has_ended()) cluster().Stop(node);
  await(has_ended);
  RestartWith(node, program);
  await([&] { return has_ended() || cluster().stable(); });
  if (has_ended()) {
    Refuse(
        absl::StrCat("node ", node, " does not run the new version: ", cluster().WhyEnded(node)));
  }
  AwaitFirstLeases(cluster());
}

std::vector<OpenWorkflow> Harness::OpenWorkflows() {
  std::vector<OpenWorkflow> all;
  for (const ActorId& actor : std::set(watch_.with_workflows)) {
    for (auto& open : Await(AskForOpenWorkflows(client(), actor, watch_.NameOf(actor))))
      all.push_back(std::move(open));
  }
  return all;
}

std::vector<std::string> Harness::StuckWorkflows() {
  std::vector<std::string> lines;
  for (const OpenWorkflow& workflow : OpenWorkflows()) {
    if (workflow.stuck) lines.push_back(workflow.ToString());
  }
  return lines;
}

// ---- Faults

Harness::Next Harness::NextCall(const Whom& whom, std::string_view method) {
  const ActorId& actor = whom.id;
  auto type = watch_.types.find(actor.type);
  if (type == watch_.types.end()) {
    Refuse(absl::StrCat("NextCall: no actors of the type of ", actor.ToString(), " are hosted"));
  }
  if (IsPoolKey(actor.key)) {
    Refuse(
        absl::StrCat("NextCall: calls to the pool of ", type->second.name,
                     " go to no particular actor; use NextCall for the actor that calls the pool"));
  }
  if (!method.empty()) RequireMethod(type->second.schema, type->second.name, method);
  return Next(*this, actor, method);
}

void Harness::Next::Fails(std::string error) {
  harness_.watch_.faults.Add(actor_, method_,
                             {.kind = CallFault::Kind::kFails, .error = std::move(error)});
}

void Harness::Next::Waits(absl::Duration duration) {
  harness_.watch_.faults.Add(actor_, method_, {.kind = CallFault::Kind::kWaits, .after = duration});
}

void Harness::Next::LosesItsAnswer() {
  harness_.watch_.faults.Add(actor_, method_, {.kind = CallFault::Kind::kLosesAnswer});
}

void Harness::Next::KillsItsNode(absl::Duration after) {
  harness_.RequireSpareNodes("KillsItsNode");
  harness_.watch_.faults.Add(actor_, method_,
                             {.kind = CallFault::Kind::kKillsNode, .after = after});
}

void Harness::CheckFaults() {
  for (const auto& waiting : watch_.faults.waiting()) {
    google_test_.fail(absl::StrCat("the fault that NextCall set for ", watch_.NameOf(waiting.actor),
                                   waiting.method.empty() ? "" : absl::StrCat(".", waiting.method),
                                   " did not happen, because no further call came"));
  }
}

void Harness::PrintTurns() {
  if (!cluster_) return;
  const std::string turns = watch_.log.DescribeLast(start_, kTurnsPrinted);
  std::cerr << "troupe: the last turns, seed " << options_.seed << ":"
            << (turns.empty() ? " there were none" : turns) << std::endl;
  if (options_.renewal != Renewal::kAfterEachTurn || turns.empty()) return;
  std::cerr << "troupe: after each of these turns, the actor got a new object, with only its saved "
               "state. If a value is missing above, keep it in state_, or write it in Save()."
            << std::endl;
}

// ---- The functions of Harness that list the watches of an actor and send notices to it.

WatchSnapshot Harness::WatchesOf(const ActorId& actor) {
  WatchSnapshot out;
  const auto node = cluster().PrimaryOf(actor);
  if (!cluster().has(node)) return nullptr;
  cluster().node(node).ForEachReplica([&](const ShardReplica& replica) {
    if (replica.serving() && replica.store().Has(actor)) {
      out = StoredWatches(replica.store(), actor).snapshot();
    }
  });
  return out;
}

std::vector<std::string> Harness::Watched(const Whom& watcher) {
  std::vector<std::string> out;
  const auto lists = WatchesOf(watcher.id);
  if (lists == nullptr) return out;
  for (const auto& watch : lists->watched) {
    out.push_back(watch.is_node() ? absl::StrCat("node ", watch.target.key)
                                  : watch_.NameOf(watch.target));
  }
  std::sort(out.begin(), out.end());
  return out;
}

void Harness::Notify(const Whom& watcher, const Whom& who, Notice::Why why, std::string text) {
  Notify(watcher.id, who.id, why, text);
}

void Harness::NotifyNode(const Whom& watcher, std::string_view node, std::string text) {
  Notify(watcher.id, ActorId{0, std::string(node)}, Notice::Why::kNodeGone, text);
}

// Sends `watcher` the same call that it would get if the watched actor or node really ended.
void Harness::Notify(const ActorId& watcher, const ActorId& who, Notice::Why why,
                     const std::string& text) {
  const auto lists = WatchesOf(watcher);
  const auto* watch = lists == nullptr ? nullptr : WatchTable(lists).Find(who);
  if (watch == nullptr) {
    const auto others = Watched(watcher);
    Throw(Failed(
        absl::StrCat("Notify: ", watch_.NameOf(watcher), " does not watch ",
                     who.type == 0 ? absl::StrCat("node ", who.key) : watch_.NameOf(who),
                     "; it watches: ", others.empty() ? "nothing" : absl::StrJoin(others, ", "))));
  }
  capnp::MallocMessageBuilder message;
  auto notice = message.initRoot<wire::NoticeParams>();
  notice.initId().setHi(watch->id.hi);
  notice.getId().setLo(watch->id.lo);
  notice.setWhy(static_cast<uint8_t>(why));
  notice.setText(text.c_str());
  Await(ClientAccess(client())
            .Origin()
            ->Call(watcher, kActivationInterface, kNoticeMethod, Payload::Of(message), {})
            .then([](Payload&&) { return 0; }));
  cluster().Run(kNoticeTime);
}

// ---- Calls as a user. Nodes believe no client that names a user, so the name travels under
// another key, which an interceptor renames.

// Only on demand, because any interceptor turns direct calls off.
void Harness::AdmitUsers() {
  if (!std::exchange(admits_users_, true)) registry_.Intercept(std::make_shared<UserAdmission>());
}

CallOptions Harness::AsUser(std::string_view name, const Claims& claims, std::string_view address) {
  AdmitUsers();
  CallOptions out;
  const CallMetadata user = MetadataOfUser(name, claims).With(kCallerAddress, address);
  for (const auto& [key, value] : user.entries())
    out.metadata = out.metadata.With(Disguised(key), value);
  return out;
}

}  // namespace troupe::testing
