#include "troupe/actors/shard/local_shard.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/shard/shard_repair.h"
#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// For this long after a move has begun, the shard still runs calls from actors of other shards.
// See Awaited().
constexpr absl::Duration kYield = absl::Milliseconds(500);
// How many calls may wait while the shard moves. Further calls go back to their callers, which send
// them again.
constexpr size_t kParkedMax = 4096;

// The note of a restore is stored as a row that belongs to no actor, so that it is replicated and
// written to disk, but not counted as an actor.
ActorId RowOfRestoreNote() { return RowId{{0, ""}, 1}.Encode(); }

// Returns true if a method on a node that is shutting down (draining) is waiting for this call.
// Delaying the call would delay the shutdown, because that method's shard cannot move to another
// node until the method ends (P3.14).
bool DelaysDrain(const CallHeader& header, const ClusterState& map) {
  return std::ranges::any_of(header.chain, [&map](const ChainLink& link) {
    const NodeEntry* node = map.FindBoot(map.shards[ShardOf(link.actor, map)].primary);
    return node != nullptr && node->state == NodeState::kDraining;
  });
}

ClientCalls::Effect EffectOf(const InboundCall& call) {
  using enum ClientCalls::Effect;
  if (call.method == nullptr) return HasFlag(call.header(), kRecorded) ? kOnce : kNone;
  if (call.header().claim != nullptr) return kOnce;
  return call.method->read_only ? kNone : kOnce;
}

}  // namespace

LocalShard::LocalShard(Host& host, const Registry& registry, Owner& owner, ShardId shard,
                       ReplicaId self, const ReplicaOptions& options)
    : host_(host),
      registry_(registry),
      owner_(owner),
      shard_(shard),
      self_(self),
      replica_(shard, self, options, *this),
      storage_(host.clock(), owner, owner.disk(), *this, replica_, options, activations_,
               next_batch),
      waker_(*this, *this, activations_, storage_, owner.disk(), owner.open_wakes()) {}

LocalShard::~LocalShard() noexcept {
  if (runs_actors_) OnServing(ServingChange::kStop);
}

ShardChannels& LocalShard::MakeChannels() {
  channels_ = std::make_unique<ShardChannels>(host_, owner_, static_cast<Shard&>(*this));
  return *channels_;
}

// ---- Maps, messages and time

void LocalShard::OnMap(const ClusterState& map, const ClusterState* before) {
  const bool leads = map.shards[shard_].primary == self_;
  if (!std::exchange(answers_.leads, leads) && leads) answers_.went_on = host_.clock().Now();
  if (restoring()) return;  // OnRestored() calls OnMap() again.
  const bool was_held = std::exchange(cluster_is_held, Restoration::Of(map).held());
  const Epoch served_in = answers_.epoch;
  const bool same = before != nullptr && before->shards[shard_] == map.shards[shard_];
  if (!same || !replica_.OnSameView(before->version, map.version)) {
    Do([&](auto& out) { replica_.OnMap(host_.clock().Now(), ViewOf(map, shard_, self_), out); });
    owner_.Touch(shard_);
  }
  if (channels_ != nullptr) channels_->OnMap();
  for (const auto& [table, part] : std::vector(parts_)) part->OnMap();
  if (was_held && !cluster_is_held && runs_actors_ && answers_.epoch == served_in) OnReleased();
}

// The hold has left all work where it was, so the shard looks for it like a new primary.
void LocalShard::OnReleased() {
  for (Activation* activation : activations_.List()) activation->Nudge();
  if (takes_calls()) StartActors();
  OnEarlierTick();
}

void LocalShard::OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message) {
  Do([&](auto& out) { replica_.OnMessage(now, from, message, out); });
  if (replica_.epoch() != 0 && !replica_.steady()) owner_.Touch(shard_);
}

bool LocalShard::OnBatch(absl::Time now, const Batch& batch) {
  ReplicaEffects effects;
  const bool counts = replica_.OnBatch(now, batch, effects);
  if (!effects.empty()) Perform(effects);
  return counts;
}

void LocalShard::OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt) {
  const uint64_t complete = replica_.complete().seq;
  ReplicaEffects effects;
  replica_.OnReceipt(now, from, receipt, effects);
  if (!effects.empty()) {
    ForgetDeadline();
    Perform(effects);
  }
  if (!effects.empty() || replica_.complete().seq != complete) ReleaseAnswers();
  if (replica_.epoch() != 0 && !replica_.steady()) owner_.Touch(shard_);
}

bool LocalShard::CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes) {
  const bool cuts = replica_.dirty();
  ReplicaEffects effects;
  const bool more = replica_.CollectFor(now, rounds, effects, learner_bytes);
  ForgetDeadline();
  if (!effects.empty()) Perform(effects);
  if (cuts) ReleaseAnswers();  // What the channels have written may need only earlier batches.
  return more;
}

void LocalShard::OnConfirmed(uint64_t id, const ClusterState& map) {
  Do([&](auto& out) {
    replica_.OnReadConfirmed(host_.clock().Now(), id, ViewOf(map, shard_, self_), out);
  });
}

void LocalShard::OnQuarantine(const ActorId& actor) {
  if (registry_.Find(actor.type) != nullptr && runs_actors_ && takes_calls())
    Activate(actor, [](Activation& activation) { activation.OnQuarantine(); });
}

void LocalShard::OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence) {
  replica_.OnPeerSilent(now, peer, silence);
  ForgetDeadline();
}

void LocalShard::OnDiskDone() {
  if (!replica_.steady()) owner_.Touch(shard_);
}

void LocalShard::OnLoadedAfterAll(const ActorId& actor) {
  if (!WhyLost(store(), actor).empty()) return;  // It stays unfit for that reason.
  if (Activation* activation = activations_.Find(actor)) activation->OnLoadedAfterAll();
}

uint64_t LocalShard::SmallestBudgetBytes() const {
  if (!storage_.durable()) return 0;
  const WorkerMemory& memory = owner_.memory();
  uint64_t smallest = 0;
  for (const ReplicaId replica : replica_.view().entry.isr) {
    const uint64_t bytes =
        replica == self_ ? memory.budget().limit_bytes() : memory.LimitOf(replica);
    if (bytes != 0 && (smallest == 0 || bytes < smallest)) smallest = bytes;
  }
  return smallest;
}

void LocalShard::SetNoRoom(absl::Time now, bool no_room) {
  if (!storage_.durable()) return;
  replica_.SetNoRoom(now, no_room);
  ForgetDeadline();
}

std::string LocalShard::WhyNoMemory(MemoryLevel level) const {
  const WorkerMemory& memory = owner_.memory();
  if (!memory.MayRefuse(level)) return "";
  for (const ReplicaId replica : replica_.view().entry.isr) {
    if ((replica == self_ ? memory.level() : memory.LevelOf(replica)) < level) continue;
    const NodeEntry* node = owner_.map().FindBoot(replica);
    if (node == nullptr) continue;
    return absl::StrCat("the memory of node ", node->name,
                        " is full, so actors cannot grow; erase actors, add nodes, or give the "
                        "nodes more memory");
  }
  return storage_.durable() && WorkerMemory::LowDiskReaches(level) ? WhyDisksAreLow() : "";
}

// Returns an empty text while enough in-sync replicas have room on their disks, because the shard
// can go on without the others when their disks become full.
std::string LocalShard::WhyDisksAreLow() const {
  const ShardView& view = replica_.view();
  std::vector<std::string> low;
  for (const ReplicaId replica : view.entry.isr) {
    const NodeEntry* node = owner_.map().FindBoot(replica);
    if (node != nullptr && node->disk_is_low) low.push_back(node->name);
  }
  if (low.empty() || view.entry.isr.size() - low.size() >= view.min_isr) return "";
  return absl::StrCat("the disk is nearly full on ", absl::StrJoin(low, ", "),
                      ", so actors cannot grow; erase actors, add nodes, or enlarge the disks");
}

void LocalShard::ForgetDeadline() {
  deadline_ = absl::InfinitePast();
  owner_.MarkDue(shard_);
}

void LocalShard::Tick(absl::Time now, absl::Duration stalled) {
  answers_.went_on = std::min(answers_.went_on, now);
  if (waker_.next() != absl::InfiniteFuture()) waker_.WakeDue();
  storage_.Tick(now);
  if (channels_ != nullptr) channels_->Tick(now);
  if (newer_program_.next_try() <= now) MoveToNewerProgram(now);
  if (deadline_ == absl::InfinitePast()) deadline_ = replica_.NextDeadline();
  if (deadline_ > now) return;
  Do([&](auto& out) { replica_.Tick(now, stalled, out); });
  owner_.Touch(shard_);
}

void LocalShard::TickNow(absl::Time now, absl::Duration stalled) {
  deadline_ = now;
  Tick(now, stalled);
}

void LocalShard::CheckDeadlines(absl::Time now) {
  activations_.Look(now, owner_.memory().budget().IdleTimeMax(), storage_.IdleObjectsMax());
  for (auto& call : TakeLateCalls(parked_.calls, now))
    call->Finish(Overloaded(WhyParked(*call, now)));
}

absl::Time LocalShard::NextWork(absl::Time now) const {
  const bool starts_or_moves = restoring() || (replica_.epoch() != 0 && !admitting_);
  if (starts_or_moves || storage_.has_postponed_work() || !parked_.calls.empty()) return now;
  const absl::Time next =
      std::min({deadline_ == absl::InfinitePast() ? replica_.NextDeadline() : deadline_,
                activations_.NextLook(), newer_program_.next_try(),
                channels_ == nullptr ? absl::InfiniteFuture() : channels_->next_tick()});
  if (waker_.next() == absl::InfiniteFuture() || cluster_is_held) return next;
  return std::min(next, now + (waker_.next() - owner_.WallNow()));
}

// Returns the error message for a call that has waited for the move of this shard until the
// deadline of the call.
std::string LocalShard::WhyParked(const InboundCall& call, absl::Time now) const {
  if (closed()) return WhyClosed();
  return absl::StrCat("no answer to a call to ", owner_.NameOf(call.header().actor),
                      " before its deadline: shard ", shard_, " is moving to another node, for ",
                      absl::FormatDuration(absl::Trunc(now - parked_.since, absl::Milliseconds(1))),
                      ", and ",
                      replica_.WhyNoRoom().empty() ? "the voters have not agreed to the move yet"
                                                   : "the disks that it is kept on are full");
}

void LocalShard::EndLoopTurn(absl::Time now) {
  if (replica_.steady()) return ForgetDeadline();
  Do([&](auto& out) { replica_.EndLoopTurn(now, out); });
}

bool LocalShard::BeginMove(ReplicaId to) {
  bool begun = false;
  Do([&](auto& out) { begun = replica_.BeginMove(host_.clock().Now(), to, out).ok(); });
  owner_.Touch(shard_);
  return begun;
}

void LocalShard::SeekNewerProgram(uint64_t type) {
  newer_program_.Add(host_.clock().Now(), type);
  owner_.MarkDue(shard_);
}

void LocalShard::MoveToNewerProgram(absl::Time now) {
  const ReplicaId to = newer_program_.Try(now, owner_.map(), shard_, self_);
  if (to != 0 && admitting_ && BeginMove(to)) newer_program_.OnMoveBegun(now);
}

// ---- The effects of the replica

void LocalShard::Do(absl::FunctionRef<void(ReplicaEffects&)> step) {
  ReplicaEffects effects;
  step(effects);
  if (answers_.leads) ForgetDeadline();  // Only a primary has a deadline.
  if (!effects.empty()) Perform(effects);
  ReleaseAnswers();
}

void LocalShard::Perform(ReplicaEffects& effects) {
  if (storage_.durable()) storage_.Perform(effects);
  if (!effects.write.empty()) owner_.Wake();  // The next tick notices if the disk is full.
  for (const auto& outgoing : effects.send) owner_.Send(outgoing);
  for (auto& command : effects.propose) owner_.Propose(std::move(command));
  for (ReplicaId replica : effects.set_back) OnSetBack(replica);
  if (effects.confirm_read) owner_.ConfirmRead(shard_, *effects.confirm_read);
  for (const auto& change : effects.serving) OnServing(change);
}

void LocalShard::ReleaseAnswers() {
  if (answers_.epoch == 0) return;
  const SafePoint safe = Safe();
  if (answers_.waiting.Release(safe)) answers_.went_on = absl::InfiniteFuture();
  if (channels_ != nullptr) channels_->OnSafe(safe.batch);
}

void LocalShard::OnServing(ServingChange change) {
  switch (change) {
    case ServingChange::kStart:
      return StartServing();
    case ServingChange::kStop:
      admitting_ = false;
      return StopServing();
    case ServingChange::kStopAdmit: {
      admitting_ = false;
      parked_.yields_until =
          parked_.calls.empty() ? host_.clock().Now() + kYield : absl::InfinitePast();
      for (auto* activation : activations_.List()) activation->RetireForMove();
      return owner_.Touch(shard_);  // Lets the move continue at the end of this loop turn.
    }
    case ServingChange::kAdmit: {
      admitting_ = true;
      answers_.went_on = host_.clock().Now();
      LogMoveGivenUp();
      for (auto* activation : activations_.List()) activation->StayAfterAll();
      for (const ActorId& actor : std::exchange(parked_.due, {})) Activate(actor, [](auto&) {});
      return Unpark();
    }
  }
}

void LocalShard::OnSetBack(ReplicaId replica) {
  lost_calls_ |= replica == self_;
  const NodeEntry* node = owner_.map().FindBoot(replica);
  host_.log().Error(
      replica == self_
          ? "answered calls are lost: the shard went on from a replica that lacks confirmed changes"
          : "a disk has lost confirmed changes, and gets them again from this node: check the disk",
      {{"shard", shard_}, {"disk_of", node == nullptr ? "" : node->name}});
}

void LocalShard::LogMoveGivenUp() {
  if (!parked_.give_ups.Admit(host_.clock().Now())) return;
  const auto all = activations_.List();
  const auto busy = std::ranges::find_if(all, &Activation::running);
  host_.log().Info(
      "the move of a shard is given up for now",
      {{"shard", shard_}, {"waited_for", busy == all.end() ? "other nodes" : (*busy)->OpenTurn()}});
}

void LocalShard::StartServing() {
  admitting_ = true;
  answers_.epoch = epoch();
  next_turn = host_.RandomId().lo / 2 + 1;
  runs_actors_ = true;
  if (epoch() > 1) owner_.slice().overload().OnTakeover(host_.clock().Now());
  const StoredActor* note = store().Find(RowOfRestoreNote());
  restore_note_ = note == nullptr ? "" : *note->state;
  if (const auto log = ChannelLog::Find(store()); !log.empty()) channels().Load(log);
  if (!closed()) StartActors();
}

void LocalShard::StartActors() {
  storage_.Start([this] { StartLoaded(); });
}

// Starts all work that actors do without being called. Their entries must be in the store.
void LocalShard::StartLoaded() {
  if (closed()) return;  // A restore has begun while the actors were being read.
  waker_.Start();
  parts_.clear();
  for (const auto& module : registry_.modules()) {
    if (auto part = module->StartShard(*this))
      parts_.emplace_back(module->table(), std::move(part));
  }
  for (const auto& [table, part] : std::vector(parts_)) part->OnMap();
  std::set<ActorId> due;
  store().ForEachWithoutRows([&due](const ActorId& actor, const StoredActor& stored) {
    if (BooksSummary::Of(stored.books).MustRun()) due.insert(actor);
  });
  for (const ActorId& actor : due) {
    if (const ActorType* type = FindHosted(actor)) Activate(actor, *type);
  }
  storage_.ReleaseAll();
  Unpark();
  if (channels_ != nullptr) owner_.DeliverSoon(shard_);
}

void LocalShard::StopServing() {
  answers_.epoch = 0;
  answers_.waiting.FailAll();
  runs_actors_ = false;
  if (channels_ != nullptr) channels_->Stop();
  parked_.calls.clear();  // Dropped calls go back to their callers, which send them again.
  parked_.due.clear();
  restore_note_.clear();
  waker_.Stop();
  storage_.Stop();
  parts_.clear();
  activations_.StopAll();
  channels_ = nullptr;
  next_batch = {};
  failing_work = {};
}

// ---- Activations and the parts of modules

Activation& LocalShard::Activate(const ActorId& id, const ActorType& type) {
  if (auto* activation = activations_.Find(id)) return *activation;
  owner_.MarkDue(shard_);
  owner_.memory().OnTaken(sizeof(Activation));
  auto& activation = activations_.Add(
      kj::heap<Activation>(host_, static_cast<Activation::Shard&>(*this), id, type));
  activation.Load(replica_.store().Find(id), storage_.durable() ? WhyLost(store(), id) : "");
  return activation;
}

const ActorType* LocalShard::FindHosted(const ActorId& actor) const {
  const ActorType* type = registry_.Find(actor.type);
  if (type == nullptr && !IsRetired(owner_.map(), actor.type)) {
    host_.log().Error("an actor has work to do, but its type is not hosted here",
                      {{"actor", owner_.NameOf(actor)}});
  }
  return type;
}

void LocalShard::Activate(const ActorId& actor, kj::Function<void(Activation&)> then) {
  const ActorType* type = FindHosted(actor);
  if (type == nullptr) return;
  if (storage_.IsAtHand(actor)) return then(Activate(actor, *type));
  storage_.cold().Load(
      actor, [this, actor, type, then = kj::mv(then)]() mutable { then(Activate(actor, *type)); });
}

bool LocalShard::Deactivate(const ActorId& actor) {
  Activation* activation = activations_.Find(actor);
  if (activation != nullptr)
    activation->RetireIfIdle(host_.clock().Now(), Activation::Timers::kEndWithIt);
  return activation != nullptr || storage_.cold().IsLoading(actor);
}

ShardPart* LocalShard::PartOf(TableId table) {
  const auto found = std::ranges::find(parts_, table, [](const auto& part) { return part.first; });
  return found == parts_.end() ? nullptr : found->second.get();
}

void LocalShard::Nudge(const ActorId& actor) {
  waker_.Begin(actor, OpenWakes::kShard, [](Activation& woken) { woken.Nudge(); });
}

// ---- For the replica and the activations

void LocalShard::TakeChanges(uint64_t batch, ActorSource::Take take) {
  const auto of_actors = [this](ActorSource::Take into) { next_batch.Take(into); };
  storage_.AddIndex(of_actors, take);
  if (channels_ != nullptr) channels_->Write(batch, take);
}

bool LocalShard::Busy() const {
  return storage_.starting() || storage_.cold().loading() > 0 || activations_.AnyBusy();
}

void LocalShard::Retire(Activation& activation) {
  const ActorType& type = activation.type();
  const ActorId actor = activation.id();
  auto waiting = activations_.Remove(activation);
  if (!waiting) return;
  // If the shard must move to another primary, it may have waited only for the end of this
  // activation. Touch() lets it continue the move.
  owner_.Touch(shard_);
  for (auto call = waiting->rbegin(); call != waiting->rend(); ++call) {
    // A letter goes back to its lane instead of being parked. During a move, so does any call of
    // an actor to its caller, because later calls of that actor could overtake a parked one.
    if (IsLetter((*call)->header().id) || (!admitting_ && IsFromActor(**call)))
      (*call)->Finish(Moved());
  }
  std::erase_if(*waiting, [](const auto& call) { return call->answered(); });
  if (!waiting->empty() && parked_.calls.empty()) parked_.since = host_.clock().Now();
  parked_.calls.insert(parked_.calls.begin(), std::make_move_iterator(waiting->begin()),
                       std::make_move_iterator(waiting->end()));
  const StoredActor* stored = store().Find(actor);
  const WakeTime wake =
      stored == nullptr ? WakeTime() : BooksSummary::Of(stored->books).agenda.wake;
  if (storage_.durable()) {
    waker_.OnRetired(actor, wake);
    if (storage_.Release(actor)) owner_.MarkDue(shard_);  // The next tick evicts it.
  }
  Unpark();
  // Activate the actor again if it wants to wake at once, or as soon as the move is given up.
  if (wake.at_once()) admitting_ ? (void)Activate(actor, type) : (void)parked_.due.insert(actor);
}

absl::Duration LocalShard::StalledFor(absl::Time now) const {
  if (!answers_.leads) return absl::ZeroDuration();
  const bool waits = !replica_.serving() || !answers_.waiting.empty();
  return now -
         std::min(waits ? answers_.went_on : now, parked_.calls.empty() ? now : parked_.since);
}

size_t LocalShard::NoteWaits(absl::Time now, LongestWait& longest) const {
  activations_.NoteWaits(now, longest);
  if (!answers_.waiting.empty() && now - answers_.went_on > longest.time) {
    longest = {now - answers_.went_on, absl::StrCat("for the replicas of shard ", shard_,
                                                    storage_.durable() ? " or their disks" : "")};
  }
  if (!runs_actors_ || channels_ == nullptr) return 0;
  LongestWait expected;  // It is no trouble that calls wait for `troupe release`.
  return channels_->deliveries().NoteWaits(cluster_is_held ? expected : longest);
}

bool LocalShard::MayChange() const {
  return admitting_ && takes_calls() && !cluster_is_held &&
         replica_.Admit(CallKind::kMutating).ok() && replica_.WhyNoRoom().empty();
}

uint64_t LocalShard::AskForBatch() {
  owner_.Touch(shard_);
  return replica_.MarkDirty();
}

SafePoint LocalShard::Safe() const {
  return answers_.epoch == epoch() ? replica_.Safe([this] { return host_.clock().Now(); })
                                   : SafePoint();
}

void LocalShard::Hold(SafePoint needed, HeldAnswers::Done done) {
  if (answers_.epoch == 0 || IsSafe(needed)) return done(answers_.epoch != 0);
  if (answers_.waiting.empty()) answers_.went_on = absl::InfiniteFuture();
  answers_.waiting.Hold(needed, std::move(done));
}

ReadTicket LocalShard::StartRead() {
  const absl::Time now = host_.clock().Now();
  ReadTicket ticket;
  if (!replica_.StartLocalRead(now)) Do([&](auto& out) { ticket = replica_.StartRead(now, out); });
  return ticket;
}

// ---- Calls

bool LocalShard::IsReadOnly(const CallHeader& header) const {
  const ActorType* type = registry_.Find(header.actor.type);
  if (type == nullptr) return false;
  const MethodInfo* method = type->FindMethod(header.interface_id, header.method_id);
  return method != nullptr && method->read_only;
}

Activation* LocalShard::FindActive(ActorView actor) {
  Activation* const activation = admitting_ ? activations_.Find(actor) : nullptr;
  return activation == nullptr || owner_.Traces(activation->id()) ? nullptr : activation;
}

bool LocalShard::AdmitsAtOnce(absl::Time now, const MethodInfo& method) {
  if (method.read_only) return replica_.StartLocalRead(now);
  return AdmitsLetters(LaneKind::kAwaited) && !channels().has_waiting_asks();
}

bool LocalShard::Has(const ActorId& actor) const {
  if (activations_.Find(actor) != nullptr) return true;
  if (IsObserverKey(actor.key) || IsPoolKey(actor.key) || IsChildKey(actor.key)) return false;
  return ShardOf(actor, owner_.map()) == shard_;
}

// Sets `call.method`. Returns false, and answers the call, if this node lacks the call's type or
// method, or if the caller may only read. A method of the framework is looked up when it is to run.
bool LocalShard::FindMethod(InboundCall& call, const ActorType* type) const {
  const CallHeader& header = call.header();
  const auto refuse = [&](auto why) {
    call.Finish(RefusalOf(header.patience, Unimplemented(why)));
  };
  if (type == nullptr && IsRetired(owner_.map(), header.actor.type)) {
    // FAILED is final, so a one-way call does not wait for a host.
    call.Finish(Failed(WhyNotHosted(header.actor, owner_.node(), owner_.map())));
  } else if (type == nullptr) {
    refuse(WhyNotHosted(header.actor, owner_.node(), owner_.map()));
  } else if (const MethodInfo* method = type->FindMethod(header.interface_id, header.method_id)) {
    call.method = method;
    if (header.only_reads && !method->read_only) {
      const auto caller =
          header.chain.empty() ? "an actor" : owner_.NameOf(header.chain.back().actor);
      call.Finish(Failed(absl::StrCat(caller, " has called ", method->name, " on ",
                                      owner_.NameOf(header.actor), kWhereNoEffectIsAllowed)));
    }
  } else if (header.interface_id != kActivationInterface) {
    refuse(absl::StrCat("actor type ", type->name, " has no interface ",
                        absl::Hex(header.interface_id), " with a method ", header.method_id,
                        "; is its schema older here?"));
  }
  return !call.answered();
}

// A move waits for the end of the running methods, and these may wait for calls and answers. So a
// shard that moves still admits awaited letters while any of its methods runs (P3.14).
bool LocalShard::AdmitsLetters(LaneKind kind) const {
  if (!takes_calls() || cluster_is_held) return false;
  if (admitting_) return replica_.Admit(CallKind::kMutating).ok();
  return kind == LaneKind::kAwaited && replica_.Admit(CallKind::kAwaited).ok() &&
         activations_.AnyRunning();
}

bool LocalShard::DeliverLetter(kj::Own<InboundCall>& call) {
  const ActorId& actor = call->header().actor;
  Activation* const active = activations_.Find(actor);
  const ActorType* type = active != nullptr ? &active->type() : registry_.Find(actor.type);
  const bool known = type != nullptr || owner_.map().FindType(actor.type) != nullptr;
  if (known && active == nullptr && ShardOf(actor, owner_.map()) != shard_) return false;
  const absl::Time now = host_.clock().Recent();
  owner_.Measure(*call, now);
  if (HasFlag(call->header(), kWraps)) call = Unwrap(kj::mv(call));
  if (call.get() == nullptr || !FindMethod(*call, type)) return true;
  if (rights_.authorizer() != nullptr && Forbids(call)) return true;
  if (!admitting_ && !HoldsUpAMove(*call)) {
    SendBack(*call, absl::StrCat("shard ", shard_, " is moving"));
  } else if (active != nullptr && storage_.cold().loading() == 0) {
    Give(now, kj::mv(call), *active);
  } else {
    Give(now, kj::mv(call), *type);
  }
  return true;
}

void LocalShard::Deliver(absl::Time now, kj::Own<InboundCall> call) {
  if (const Epoch local = call->header().local_epoch; local != 0 && local != epoch()) {
    return call->Finish(Disconnected("the calling actor has been deactivated"));
  }
  if (HasFlag(call->header(), kWraps)) call = Unwrap(kj::mv(call));
  if (call.get() == nullptr) return;
  const auto& header = call->header();
  const auto* type = registry_.Find(header.actor.type);
  if (rights_.authorizer() != nullptr && Forbids(call)) return;
  if (!FindMethod(*call, type)) return;
  // While the shard moves to another node, new calls wait in parked_. The exception is a call that
  // a running method is waiting for: no shard can move until its methods have ended. During a
  // restore, all calls wait but those of the restore itself.
  const bool waits = (!admitting_ || parked_.emptying) && !HoldsUpAMove(*call);
  const bool parks = closed() ? !RunsWhileClosed(header) : waits || storage_.starting();
  if (replica_.serving() && parks) {
    if (parked_.calls.empty()) parked_.since = now;
    if (parked_.calls.size() < kParkedMax) return parked_.calls.push_back(kj::mv(call));
    return SendBack(*call, closed() ? WhyClosed() : absl::StrCat("shard ", shard_, " is moving"));
  }
  Take(now, kj::mv(call), *type);
}

bool LocalShard::RunsWhileClosed(const CallHeader& header) const {
  return !IsOrdered(header) &&
         registry_.framework_methods().Is(header.method_id, FrameworkMethod::kWhileClosed);
}

// Returns true, and answers the call, if its caller lacks the right.
bool LocalShard::Forbids(kj::Own<InboundCall>& call) {
  CallHeader& header = call->ChangeHeader();
  auto refusal = rights_.Admit(header, owner_.map());
  if (!refusal) return false;
  // ClientCalls keeps a client's calls in order, so it must learn of a refused one, too. But it is
  // told only if the call would reach it now, instead of being parked or sent back.
  const bool counts = !IsLetter(header.id) && IsOrdered(header) && takes_calls() && admitting_ &&
                      parked_.calls.empty() && replica_.Admit(CallKind::kReadOnly).ok();
  counts ? channels().clients().Refuse(kj::mv(call), *std::move(refusal))
         : call->Finish(*std::move(refusal));
  return true;
}

// Returns the call that a module has wrapped in `call`. Returns null if the call is answered.
kj::Own<InboundCall> LocalShard::Unwrap(kj::Own<InboundCall> call) {
  const Module* module = registry_.ModuleOf(TableOf(call->header()));
  if (module == nullptr) return call;  // The activation says that the module is missing.
  std::string why_later;
  call = module->Unwrap(kj::mv(call), owner_.map(), why_later);
  if (why_later.empty()) return call;
  SendBack(*call, std::move(why_later));
  return {};
}

// Runs the calls that have waited while the shard moved, in their order of arrival. Calls that
// arrive meanwhile run after the waiting ones. (A caller on this worker may send its next call as
// soon as it gets an answer.)
void LocalShard::Unpark() {
  if (std::exchange(parked_.emptying, true)) return;
  KJ_DEFER(parked_.emptying = false);
  while (admitting_ && takes_calls() && !parked_.calls.empty()) {
    auto call = kj::mv(parked_.calls.front());
    parked_.calls.pop_front();
    const ActorType& type = *registry_.Find(call->header().actor.type);
    Take(host_.clock().Recent(), kj::mv(call), type);
  }
}

// Passes a call to its actor, if the replica admits it. The actor's type must have the method of
// the call.
void LocalShard::Take(absl::Time now, kj::Own<InboundCall> call, const ActorType& type) {
  const auto& header = call->header();
  const bool to_actor = header.interface_id != kActivationInterface;
  // The call of a run that is replayed has not come through Deliver().
  if (call->method == nullptr) FindMethod(*call, &type);
  const bool read_only =
      to_actor ? header.claim == nullptr && call->method->read_only
               : registry_.framework_methods().Is(header.method_id, FrameworkMethod::kReadOnly);
  const bool awaited = !admitting_ && HoldsUpAMove(*call);
  const auto kind = awaited     ? CallKind::kAwaited
                    : read_only ? CallKind::kReadOnly
                                : CallKind::kMutating;
  if (auto admitted = replica_.Admit(kind); !admitted.ok()) {
    if (replica_.mender() != nullptr && AsksForSalvage(*call))
      return call->Finish(AnswerSalvage(*this, owner_.map(), now, call->params()));
    return SendBack(*call, std::string(admitted.message()));
  }
  if (IsOrdered(header)) {
    if (!channels().clients().Admit(call, EffectOf(*call))) return;
    return Give(now, kj::mv(call), type);
  }
  RunInShard(kj::mv(call));
}

// Runs an admitted call of a method that is for the shard, not for the actor or one of its parts.
void LocalShard::RunInShard(kj::Own<InboundCall> call) {
  const ActorId actor = call->header().actor;
  switch (call->header().method_id) {
    case kUnsuspendMethod:
      return Unsuspend(kj::mv(call));
    case kWaitersMethod: {
      Activation* const asked = activations_.Find(actor);
      return call->Finish(asked != nullptr ? asked->AnswerWaiters(call->params()) : EmptyResults());
    }
    case kRepairMethod:
      return FailIfMalformed(call, [&] {
        Payload results = AnswerRepair(*this, owner_.map(), host_.clock().Now(), call->params());
        AnswerWhenSafe(kj::mv(call), std::move(results));
      });
    case kStateMethod:
      return Activate(actor, [this, call = kj::mv(call)](Activation& callee) mutable {
        // Only its rows can tell whether the state has changes that may still be undone.
        if (FindUnloaded(callee.id()) != nullptr)
          return call->Finish(Overloaded(callee.WhySuspended(), ErrorCode::kMemoryFull));
        callee.DeliverAskState(kj::mv(call));
      });
    default:
      return GiveToModule(kj::mv(call));
  }
}

// Returns true if a running method of an actor waits for the answer of `call`. Usually only methods
// of actors in this shard count. Shortly after a move has begun, actors in other shards count, too,
// because these shards may also be moving, and two moving shards must not wait for each other.
bool LocalShard::Awaited(const InboundCall& call) const {
  const CallHeader& header = call.header();
  const bool yields = !admitting_ && host_.clock().Now() < parked_.yields_until;
  if (yields && (!header.chain.empty() || header.by_actor)) return true;
  return std::ranges::any_of(header.chain, [this](const ChainLink& link) {
    auto* activation = activations_.Find(link.actor);
    return activation != nullptr && activation->Waits(link);
  });
}

// Returns true if this shard, or a shard of a draining node, cannot move until `call` is answered.
bool LocalShard::HoldsUpAMove(const InboundCall& call) const {
  return Awaited(call) || DelaysDrain(call.header(), owner_.map());
}

bool LocalShard::TurnsNeed(const Mailbox& mailbox) const {
  // Calls from $readOnly methods, pools and children (`by_actor`) do not always list the methods
  // that wait for their answer. So assume that a running method waits for such a call.
  const auto awaited = [this](const InboundCall& call) {
    return call.header().by_actor || HoldsUpAMove(call);
  };
  return mailbox.Contains(awaited) && activations_.AnyRunning();
}

void LocalShard::Give(absl::Time now, kj::Own<InboundCall> call, const ActorType& type) {
  const ActorId& actor = call->header().actor;
  if (!storage_.IsAtHand(actor)) return GiveWhenLoaded(kj::mv(call));
  Activation& callee = Activate(actor, type);
  Give(now, kj::mv(call), callee);
}

void LocalShard::GiveWhenLoaded(kj::Own<InboundCall> call) {
  const ActorId cold = call->header().actor;  // A copy, because `call` is moved below.
  // Nobody waits for a one-way call, so only the Waker limits how many cold actors they activate.
  const bool wakes = IsToldLetter(call->header().id) && !storage_.cold().IsLoading(cold);
  auto give = [this, call = kj::mv(call)](Activation& callee) mutable {
    Give(host_.clock().Now(), kj::mv(call), callee);
  };
  wakes ? waker_.Begin(cold, OpenWakes::kLetter, kj::mv(give)) : Activate(cold, kj::mv(give));
}

void LocalShard::Give(absl::Time now, kj::Own<InboundCall> call, Activation& callee) {
  if (IsErase(call->header()) && ListsRowsFirst(call)) return;
  owner_.Trace(call);
  if (!callee.Deliver(now, call)) SendBack(*call, kHeldForRepair);
}

// Returns true, and takes the call, if its actor is too large to load. No module can then find its
// rows, so the erasure needs a list of them.
bool LocalShard::ListsRowsFirst(kj::Own<InboundCall>& erasure) {
  const ActorId actor = erasure->header().actor;
  const UnloadedActor* unloaded = FindUnloaded(actor);
  if (unloaded == nullptr || unloaded->rows) return false;
  storage_.cold().ListRows(actor, [this, actor, erasure = kj::mv(erasure)]() mutable {
    Give(host_.clock().Now(), kj::mv(erasure), Activate(actor, *registry_.Find(actor.type)));
  });
  return true;
}

// The module that has entered the method runs it in its part of this shard. If it has no such part,
// it runs the method in its extension of the worker.
void LocalShard::GiveToModule(kj::Own<InboundCall> call) {
  const uint16_t id = call->header().method_id;
  const FrameworkMethod* method = registry_.framework_methods().Find(id);
  if (const Module* module = method == nullptr ? nullptr : method->module) {
    ShardPart* part = PartOf(module->table());
    part != nullptr ? part->OnShardCall(call) : owner_.OnShardCall(*module, *this, call);
  }
  if (call.get() != nullptr)
    call->Finish(LacksModule(owner_.node(), absl::StrCat("troupe's own method ", id)));
}

void LocalShard::AnswerRead(kj::Own<InboundCall> call, Payload results, Version newest) {
  const ReadTicket ticket = StartRead();
  Hold({replica_.BatchOf(newest), ticket.confirmation},
       [call = kj::mv(call), results = std::move(results)](bool ok) mutable {
         if (ok) call->Finish(std::move(results));
       });
}

void LocalShard::SendBack(InboundCall& call, std::string why) {
  call.Finish(Moved{owner_.map().version, std::move(why)});
}

// The actor's bugs are forgiven only once the erasure is safe. Otherwise a failover could bring
// back the state that has caused them, and the next primary would run it.
void LocalShard::OnErased(const ActorId& actor) {
  storage_.cold().OnErased(actor);
  activations_.SetSuspended(actor, false);
  const auto commands = owner_.quarantine().Resume(actor);
  if (!commands || owner_.quarantine().WhyNotResume(host_.clock().Now(), actor)) return;
  Hold({next_batch.number}, [this, commands](bool ok) {
    if (!ok) return;
    for (const Forgive& command : *commands) owner_.Propose(command);
  });
}

void LocalShard::Unsuspend(kj::Own<InboundCall> call) {
  if (cluster_is_held) return call->Finish(Overloaded(kClusterIsHeld, ErrorCode::kHeld));
  if (auto why = owner_.quarantine().WhyNotResume(host_.clock().Now(), call->header().actor))
    return call->Finish(kj::mv(*why));
  // The caller sends the call again until the map shows that the actor's bugs are forgiven.
  const auto commands = owner_.quarantine().Resume(call->header().actor);
  if (commands && !commands->empty()) {
    for (const Forgive& command : *commands) owner_.Propose(command);
    return SendBack(*call, "the voters have not agreed yet");
  }
  auto* activation = activations_.Find(call->header().actor);
  const auto done = activation != nullptr
                        ? activation->Unsuspend()
                        : absl::FailedPreconditionError("the actor is not suspended");
  if (!done.ok() && !commands) return call->Finish(Failed(std::string(done.message())));
  call->Finish(EmptyResults());
}

// ---- Changes that modules make directly, and restores

void LocalShard::Store(const ActorId& actor, const StoredActor* stored) {
  if (stored != nullptr) next_batch.bytes += stored->state->size() + stored->books.size();
  next_batch.Stage(actor, stored == nullptr
                              ? ActorChange{.removed = true}
                              : ActorChange{.state = stored->state, .books = stored->books});
  next_batch.number = AskForBatch();
}

void LocalShard::AnswerWhenSafe(kj::Own<InboundCall> call, Payload results) {
  AnswerRead(kj::mv(call), std::move(results), {epoch(), next_batch.number});
}

void LocalShard::WriteRestoreNote(std::string note, kj::Own<InboundCall> call) {
  const StoredActor stored{.state = std::make_shared<const std::string>(note)};
  Store(RowOfRestoreNote(), note.empty() ? nullptr : &stored);
  AnswerWhenSafe(kj::mv(call), EmptyResults());
  // The actors need not wait until the erasure of the note is safe, because their changes go into
  // the same batch or a later one.
  const bool opens = closed() && note.empty();
  restore_note_ = std::move(note);
  if (opens) StartActors();
}

std::string LocalShard::WhyClosed() const {
  return absl::StrCat(
      "shard ", shard_,
      " is closed until `troupe restore` has put all actors in; if that command was "
      "interrupted, run it again");
}

}  // namespace troupe
