#include "troupe/actors/shard/local_shard.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

constexpr absl::Duration kYield = absl::Milliseconds(500);

}  // namespace

LocalShard::LocalShard(Host& host, const Registry& registry, Owner& owner, ShardId shard,
                       ReplicaId self, const ReplicaOptions& options)
    : host_(host),
      registry_(registry),
      owner_(owner),
      shard_(shard),
      self_(self),
      replica_(shard, self, options, *this),
      durable_(options.durable),
      cold_(replica_.store(), index_,
            [this](DiskRead read, PendingRead::Then then) {
              OwnedRead pending;
              Do([&](auto& out) {
                pending = replica_.Read(host_.clock().Now(), std::move(read), std::move(then), out);
              });
              return pending;
            }),
      wakes_(replica_.store(), durable_ ? &cold_ : nullptr, [this] { OnEarlierTick(); }) {
  if (!durable_) return;
  auto begin = [this](RestoredReplica&& restored) { Begin(std::move(restored)); };
  restore_ = owner.disk().Restore(shard, kj::mv(begin)).eagerlyEvaluate(nullptr);
}

LocalShard::~LocalShard() noexcept {
  if (channels_ != nullptr) channels_->Stop();
  cold_.Clear();
}

ShardChannels& LocalShard::MakeChannels() {
  channels_ = std::make_unique<ShardChannels>(host_, owner_, static_cast<Shard&>(*this));
  return *channels_;
}

// ---- Maps, messages and time

void LocalShard::OnMap(const ClusterState& map, const ClusterState* before) {
  const bool leads = map.shards[shard_].primary == self_;
  if (!std::exchange(answers_.leads, leads) && leads) answers_.went_on = host_.clock().Now();
  if (restoring()) return;  // Begin() calls OnMap() again.
  const bool same = before != nullptr && before->shards[shard_] == map.shards[shard_];
  if (!same || !replica_.OnSameView(before->version, map.version)) {
    Do([&](auto& out) { replica_.OnMap(host_.clock().Now(), ViewOf(map, shard_, self_), out); });
    owner_.Touch(shard_);
  }
  if (channels_ != nullptr) channels_->OnMap();
  for (const auto& [table, part] : std::vector(parts_)) part->OnMap();
}

void LocalShard::OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message) {
  Do([&](auto& out) { replica_.OnMessage(now, from, message, out); });
  if (replica_.epoch() != 0 && !replica_.steady()) owner_.Touch(shard_);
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

void LocalShard::SetNoRoom(absl::Time now, bool no_room) {
  if (!durable_) return;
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
  return durable_ && WorkerMemory::LowDiskReaches(level) ? WhyDisksAreLow() : "";
}

void LocalShard::ForgetDeadline() {
  deadline_ = absl::InfinitePast();
  owner_.MarkDue(shard_);
}

void LocalShard::Tick(absl::Time now, absl::Duration stalled) {
  answers_.went_on = std::min(answers_.went_on, now);
  if (wakes_.next() != absl::InfiniteFuture()) WakeDue();
  if (durable_ && !restoring_) TickDisk(now);
  if (channels_ != nullptr) channels_->Tick(now);
  if (seeks_newer_.next_try <= now) MoveToNewerProgram(now);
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
  activations_.Look(now, owner_.memory().budget().IdleTimeMax(), IdleObjectsMax());
  for (auto& call : TakeLateCalls(parked_.calls, now))
    call->Finish(Overloaded(WhyParked(*call, now)));
}

absl::Time LocalShard::NextWork(absl::Time now) const {
  const bool starts_or_moves = restoring() || (replica_.epoch() != 0 && !admitting_);
  if (starts_or_moves || waits_to_tidy_ || !parked_.calls.empty()) return now;
  const absl::Time next =
      std::min({deadline_ == absl::InfinitePast() ? replica_.NextDeadline() : deadline_,
                activations_.NextLook(), seeks_newer_.next_try,
                channels_ == nullptr ? absl::InfiniteFuture() : channels_->next_tick()});
  if (wakes_.next() == absl::InfiniteFuture()) return next;
  return std::min(next, now + (wakes_.next() - owner_.WallNow()));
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
  const absl::Time now = host_.clock().Now();
  if (seeks_newer_.until.empty()) seeks_newer_.next_try = now;
  seeks_newer_.until[type] = now + kAwaitsNewerFor;
  owner_.MarkDue(shard_);
}

void LocalShard::MoveToNewerProgram(absl::Time now) {
  constexpr absl::Duration kLookAgain = absl::Milliseconds(250);
  // If a move is given up, the other actors of the shard get this long to work undisturbed.
  constexpr absl::Duration kMoveAgain = absl::Seconds(10);
  const bool leads = owner_.map().shards[shard_].primary == self_;
  std::erase_if(seeks_newer_.until, [&](const auto& type) { return !leads || type.second < now; });
  seeks_newer_.next_try = seeks_newer_.until.empty() ? absl::InfiniteFuture() : now + kLookAgain;
  for (const auto& [type, until] : seeks_newer_.until) {
    const ReplicaId to = FindNewerReplica(owner_.map(), shard_, type);
    if (to == 0) continue;
    if (admitting_ && BeginMove(to)) seeks_newer_.next_try = now + kMoveAgain;
    return;
  }
}

void LocalShard::Do(absl::FunctionRef<void(ReplicaEffects&)> step) {
  ReplicaEffects effects;
  step(effects);
  if (answers_.leads) ForgetDeadline();  // Other replicas have none.
  for (const auto& write : effects.write) owner_.disk().Write(shard_, write);
  for (DiskRead& read : effects.read) {
    auto then = [shard = std::weak_ptr(alive_), number = read.number](const ReadImages& done) {
      if (const auto alive = shard.lock()) (*alive)->OnRead(number, done);
    };
    owner_.disk().Read(shard_, std::move(read), kj::mv(then));
  }
  if (!effects.write.empty()) owner_.Wake();  // The next tick notices if the disk is full.
  for (auto& out : effects.send) owner_.SendTo(out.to, out.message);
  for (auto& command : effects.propose) owner_.Propose(std::move(command));
  for (ReplicaId replica : effects.set_back) OnSetBack(replica);
  if (effects.confirm_read) owner_.ConfirmRead(shard_, *effects.confirm_read);
  for (const auto& change : effects.serving) OnServing(change);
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
  LoadRestoreNote();
  if (const auto log = ChannelLog::Find(store()); !log.empty()) channels().Load(log);
  if (!closed()) StartActors();
}

// Starts all work that actors do without being called. Their entries must be in the store.
void LocalShard::StartLoaded() {
  starting_ = false;
  if (closed()) return;
  wakes_.List(owner_.WallNow());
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
  if (durable_) replica_.Release({});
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
  wakes_.Clear();
  cold_.Clear();
  starting_ = false;
  if (durable_) replica_.Release({});
  parts_.clear();
  activations_.StopAll();
  channels_ = nullptr;
  next_batch = {};
}

Activation& LocalShard::Activate(const ActorId& id, const ActorType& type) {
  if (auto* activation = activations_.Find(id)) return *activation;
  owner_.MarkDue(shard_);
  owner_.memory().OnTaken(sizeof(Activation));
  auto& activation = activations_.Add(
      kj::heap<Activation>(host_, static_cast<Activation::Shard&>(*this), id, type));
  activation.Load(replica_.store().Find(id));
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
  if (IsAtHand(actor)) return then(Activate(actor, *type));
  cold_.Load(actor,
             [this, actor, type, then = kj::mv(then)]() mutable { then(Activate(actor, *type)); });
}

// ---- Parts

ShardPart* LocalShard::PartOf(TableId table) {
  const auto found = std::ranges::find(parts_, table, [](const auto& part) { return part.first; });
  return found == parts_.end() ? nullptr : found->second.get();
}

void LocalShard::Nudge(const ActorId& actor) {
  BeginWake(actor, OpenWakes::kShard, [](Activation& woken) { woken.Nudge(); });
}

// ---- For the replica and the activations

void LocalShard::TakeChanges(uint64_t batch, ActorSource::Take take) {
  const auto of_actors = [this](ActorSource::Take into) { next_batch.Take(into); };
  durable_ ? index_.Add(store(), of_actors, take) : of_actors(take);
  if (channels_ != nullptr) channels_->Write(batch, take);
}

bool LocalShard::Busy() const { return starting_ || cold_.loading() > 0 || activations_.AnyBusy(); }

void LocalShard::Retire(Activation& activation) {
  const ActorType& type = activation.type();
  const ActorId actor = activation.id();
  auto waiting = activations_.Remove(activation);
  if (!waiting) return;
  // If the shard must move to another primary, it may have waited only for the end of this
  // activation. Touch() lets it continue the move.
  owner_.Touch(shard_);
  for (auto call = waiting->rbegin(); call != waiting->rend(); ++call) {
    // During a move, later calls of actors may pass those that are parked.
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
  if (durable_) {
    wakes_.OnRetired(owner_.WallNow(), actor, wake);
    Release(actor);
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
                                                    durable_ ? " or their disks" : "")};
  }
  return runs_actors_ && channels_ != nullptr ? channels_->deliveries().NoteWaits(longest) : 0;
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

}  // namespace troupe
