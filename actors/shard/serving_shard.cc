#include "troupe/actors/shard/serving_shard.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/shard/shard_methods.h"
#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// For this long after a move has begun, the shard still runs calls from actors of other shards.
// These shards may also be moving, and two moving shards must not wait for each other.
constexpr absl::Duration kYield = absl::Milliseconds(500);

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

// ---- The beginning and the end of the epoch

ServingShard::ServingShard(Host& host, ShardWorker& worker, const CallChecks& checks,
                           ShardReplica& replica, ShardCommits::Owner& owner)
    : ModuleShard(host, worker, replica, owner),
      worker_(worker),
      registry_(worker.registry()),
      checks_(checks),
      waker_(*this, *this, activations_, worker.disk(), worker.open_wakes()) {
  phase_.held = Restoration::Of(worker.map()).held();
}

ServingShard::~ServingShard() noexcept {
  if (!stopped_) Stop();
}

void ServingShard::Start() {
  if (commits.epoch() > 1) worker_.slice().overload().OnTakeover(host.clock().Now());
  if (const StoredActor* note = commits.store().Find(RowOfRestoreNote()))
    SetRestoreNote(*note->state);
  if (const auto log = ChannelLog::Find(commits.store()); !log.empty()) channels().Load(log);
  if (!phase_.closed) StartActors();
}

ShardChannels& ServingShard::MakeChannels() {
  ShardChannels::Owner& owner = *this;
  channels_ = std::make_unique<ShardChannels>(host, worker_, commits, space, owner);
  return *channels_;
}

void ServingShard::StartActors() {
  phase_.starting = true;
  cold.LoadActorsThatMustRun([this] {
    phase_.starting = false;
    if (!phase_.closed) StartLoaded();  // A restore may have begun meanwhile.
  });
}

// Starts all work that actors do without being called. Their entries must be in the store.
void ServingShard::StartLoaded() {
  waker_.Start();
  parts_.clear();
  for (const auto& module : registry_.modules()) {
    if (auto part = module->StartShard(*this))
      parts_.emplace_back(module->table(), std::move(part));
  }
  for (const auto& [table, part] : std::vector(parts_)) part->OnMap();
  std::set<ActorId> due;
  commits.store().ForEachWithoutRows([&due](const ActorId& actor, const StoredActor& stored) {
    if (BooksSummary::Of(stored.books).MustRun()) due.insert(actor);
  });
  for (const ActorId& actor : due) {
    if (const ActorType* type = FindHosted(actor)) Activate(actor, *type);
  }
  cold.LetAllGo();
  Unpark();
  if (channels_ != nullptr) worker_.DeliverSoon(id());
}

// A call that is dropped goes back to its caller. The channels go last, because the calls refer to
// them.
void ServingShard::Stop() {
  stopped_ = phase_.moving = true;
  commits.Close();
  if (channels_ != nullptr) channels_->Stop();
  parked_.calls.clear();
  waker_.Stop();
  cold.Clear();
  cold.LetAllGo();
  parts_.clear();
  activations_.StopAll();
  channels_ = nullptr;
}

// ---- Calls

void ServingShard::Deliver(absl::Time now, kj::Own<InboundCall> call, const ActorType& type) {
  Take(now, kj::mv(call), type, Route::kSent);
}

// ClientCalls keeps a client's calls in order, so it must learn of a refused one, too. But it is
// told only if the call would reach it now, instead of being parked or sent back.
void ServingShard::Forbid(kj::Own<InboundCall> call, kj::Exception why) {
  const bool would_reach = IsOrdered(call->header()) && phase_.takes_calls() && !phase_.moving &&
                           parked_.calls.empty() &&
                           commits.replica().Admit(CallKind::kReadOnly).ok();
  if (!would_reach) return call->Finish(kj::mv(why));
  channels().clients().Refuse(kj::mv(call), kj::mv(why));
}

bool ServingShard::AdmitsLetters(LaneKind kind) const {
  return AdmitsMessages(
      phase_, kind, [this](CallKind call) { return commits.replica().Admit(call); },
      [this] { return activations_.AnyRunning(); });
}

bool ServingShard::DeliverLetter(kj::Own<InboundCall>& offered) {
  const ActorId& actor = offered->header().actor;
  Activation* const active = Find(actor);
  const ActorType* type = active != nullptr ? &active->type() : registry_.Find(actor.type);
  const bool known = type != nullptr || worker_.map().FindType(actor.type) != nullptr;
  if (known && active == nullptr && ShardOf(actor, worker_.map()) != id()) return false;
  const absl::Time now = host.clock().Recent();
  worker_.Measure(*offered, now);
  auto call = checks_.Unwrap(kj::mv(offered));
  if (call.get() == nullptr) return true;
  // Unlike for a client's call, the method comes first. A message must wait for a program that has
  // its method, because only that can judge the right to call it.
  std::optional<CallOutcome> refusal = checks_.CheckMethod(*call, type);
  if (!refusal) refusal = checks_.CheckRights(*call);
  if (refusal) {
    call->Finish(*std::move(refusal));
  } else if (CallAdmission admission = Admit(*call, Route::kMessage);
             admission.action != CallAdmission::kRun) {
    SendBack(*call, std::move(admission.why));
  } else if (!IsOrdered(call->header())) {
    RunInShard(*this, worker_, kj::mv(call));
  } else if (active != nullptr && cold.loading() == 0) {
    Give(now, kj::mv(call), *active);  // Saves a second search for the actor.
  } else {
    Give(now, kj::mv(call), *type);
  }
  return true;
}

CallAdmission ServingShard::Admit(const InboundCall& call, Route route) const {
  const CallHeader& header = call.header();
  const auto is = [&](FrameworkMethod::Flags flag) {
    return registry_.framework_methods().Is(header.method_id, flag);
  };
  const bool is_of_restore =
      (phase_.closed || phase_.held) && !IsOrdered(header) && is(FrameworkMethod::kWhileClosed);
  // A restore may be interrupted before it has closed this shard, which would then seem empty.
  if (phase_.held && !phase_.closed && !is_of_restore &&
      Restoration::Of(worker_.map()).stage == Restoration::Stage::kFilling)
    return {CallAdmission::kSendBack, WhyClosed(id())};
  const bool would_overtake = parked_.emptying && route == Route::kSent;
  return AdmitCall(phase_,
                   {.shard = id(),
                    .parked = parked_.calls.size(),
                    .would_overtake = would_overtake,
                    .is_message = route == Route::kMessage,
                    .read_only = header.interface_id == kActivationInterface
                                     ? is(FrameworkMethod::kReadOnly)
                                     : header.claim == nullptr && call.method->read_only,
                    .runs_while_closed = is_of_restore,
                    .holds_up_a_move = (phase_.moving || would_overtake) && HoldsUpAMove(call)},
                   [this](CallKind kind) { return commits.replica().Admit(kind); });
}

void ServingShard::Take(absl::Time now, kj::Own<InboundCall> call, const ActorType& type,
                        Route route) {
  CallAdmission admission = Admit(*call, route);
  switch (admission.action) {
    case CallAdmission::kSendBack:
      return SendBack(*call, std::move(admission.why));
    case CallAdmission::kPark:
      if (parked_.calls.empty()) parked_.since = now;
      return parked_.calls.push_back(kj::mv(call));
    case CallAdmission::kRun:
      break;
  }
  if (!IsOrdered(call->header())) return RunInShard(*this, worker_, kj::mv(call));
  if (!channels().clients().Admit(call, EffectOf(*call))) return;  // Such as a retry.
  Give(now, kj::mv(call), type);
}

// Runs the parked calls in their order of arrival. Calls that arrive meanwhile run after them. (A
// caller on this worker may send its next call as soon as it gets an answer.)
void ServingShard::Unpark() {
  if (std::exchange(parked_.emptying, true)) return;
  KJ_DEFER(parked_.emptying = false);
  while (!phase_.moving && phase_.takes_calls() && !parked_.calls.empty()) {
    auto call = kj::mv(parked_.calls.front());
    parked_.calls.pop_front();
    const ActorType& type = *registry_.Find(call->header().actor.type);
    // The call of a run that is replayed has not come through the checks.
    if (auto refusal = call->method == nullptr ? checks_.CheckMethod(*call, &type) : std::nullopt) {
      call->Finish(*std::move(refusal));
    } else {
      Take(host.clock().Recent(), kj::mv(call), type, Route::kUnparked);
    }
  }
}

void ServingShard::Give(absl::Time now, kj::Own<InboundCall> call, const ActorType& type) {
  const ActorId& actor = call->header().actor;
  if (!cold.IsAtHand(actor)) return GiveWhenLoaded(kj::mv(call));
  Activation& callee = Activate(actor, type);
  Give(now, kj::mv(call), callee);
}

void ServingShard::GiveWhenLoaded(kj::Own<InboundCall> call) {
  const ActorId actor = call->header().actor;  // A copy, because `call` is moved below.
  // Nobody waits for a one-way call, so only the Waker limits how many cold actors they activate.
  const bool wakes = IsToldLetter(call->header().id) && !cold.IsLoading(actor);
  auto give = [this, call = kj::mv(call)](Activation& callee) mutable {
    Give(host.clock().Now(), kj::mv(call), callee);
  };
  if (wakes) return waker_.Begin(actor, OpenWakes::kLetter, kj::mv(give));
  Activate(actor, kj::mv(give));
}

void ServingShard::Give(absl::Time now, kj::Own<InboundCall> call, Activation& callee) {
  // If an actor is too large to load, no module can find its rows. So its erasure needs a list.
  const UnloadedActor* unloaded =
      IsErase(call->header()) ? cold.FindUnloaded(callee.id()) : nullptr;
  if (unloaded != nullptr && !unloaded->rows) {
    const ActorId& actor = callee.id();
    return cold.ListRows(actor,
                         [this, actor, &type = callee.type(), call = kj::mv(call)]() mutable {
                           Give(host.clock().Now(), kj::mv(call), Activate(actor, type));
                         });
  }
  worker_.Trace(call);
  callee.Deliver(now, kj::mv(call));
}

void ServingShard::SendBack(InboundCall& call, std::string why) {
  call.Finish(Moved{worker_.map().version, std::move(why)});
}

// ---- Moves

void ServingShard::OnMoveBegun() {
  phase_.moving = true;
  move_.yields_until = parked_.calls.empty() ? host.clock().Now() + kYield : absl::InfinitePast();
  for (Activation* activation : activations_.List()) activation->RetireForMove();
  worker_.Touch(id());  // Lets the move continue at the end of this loop turn.
}

void ServingShard::OnMoveGivenUp() {
  const absl::Time now = host.clock().Now();
  phase_.moving = false;
  commits.NoteProgress(now);
  const std::vector<Activation*> all = activations_.List();
  if (move_.give_ups.Admit(now)) {
    const auto busy = std::ranges::find_if(all, &Activation::running);
    host.log().Info(
        "the move of a shard is given up for now",
        {{"shard", id()}, {"waited_for", busy == all.end() ? "other nodes" : (*busy)->OpenTurn()}});
  }
  for (Activation* activation : all) activation->StayAfterAll();
  for (const ActorId& actor : std::exchange(move_.due, {})) Activate(actor, [](auto&) {});
  Unpark();
}

// Returns true if this shard, or a shard of a draining node, cannot move until `call` is answered,
// because a running method waits for it.
bool ServingShard::HoldsUpAMove(const InboundCall& call) const {
  const CallHeader& header = call.header();
  const bool yields = phase_.moving && host.clock().Now() < move_.yields_until;
  if (yields && (!header.chain.empty() || header.by_actor)) return true;
  const auto waits_here = [this](const ChainLink& link) {
    Activation* const activation = Find(link.actor);
    return activation != nullptr && activation->Waits(link);
  };
  return std::ranges::any_of(header.chain, waits_here) || DelaysDrain(header, worker_.map());
}

bool ServingShard::TurnsNeed(const Mailbox& mailbox) const {
  // Calls from $readOnly methods, pools and children (`by_actor`) do not always list the methods
  // that wait for their answer. So assume that a running method waits for such a call.
  const auto awaited = [this](const InboundCall& call) {
    return call.header().by_actor || HoldsUpAMove(call);
  };
  return mailbox.Contains(awaited) && activations_.AnyRunning();
}

void ServingShard::SeekNewerProgram(uint64_t type) {
  newer_program_.Add(host.clock().Now(), type);
  worker_.MarkDue(id());
}

// ---- Activations and the parts of modules

Activation& ServingShard::Activate(const ActorId& actor, const ActorType& type) {
  if (Activation* activation = Find(actor)) return *activation;
  // The store of a replica that has stopped serving may lack what another primary has answered.
  TROUPE_INVARIANT(!stopped_, id(), commits.epoch());
  worker_.MarkDue(id());
  worker_.memory().OnTaken(sizeof(Activation));
  Activation& activation = activations_.Add(kj::heap<Activation>(*this, actor, type));
  const ActorStore& store = commits.store();
  activation.Load(store.Find(actor), commits.durable() ? WhyLost(store, actor) : "");
  return activation;
}

const ActorType* ServingShard::FindHosted(const ActorId& actor) const {
  const ActorType* type = registry_.Find(actor.type);
  if (type == nullptr && !IsRetired(worker_.map(), actor.type)) {
    host.log().Error("an actor has work to do, but its type is not hosted here",
                     {{"actor", worker_.NameOf(actor)}});
  }
  return type;
}

void ServingShard::Activate(const ActorId& actor, kj::Function<void(Activation&)> then) {
  const ActorType* type = FindHosted(actor);
  if (type == nullptr) return;
  if (cold.IsAtHand(actor)) return then(Activate(actor, *type));
  cold.Load(actor,
            [this, actor, type, then = kj::mv(then)]() mutable { then(Activate(actor, *type)); });
}

bool ServingShard::Deactivate(const ActorId& actor) {
  Activation* activation = Find(actor);
  if (activation != nullptr)
    activation->RetireIfIdle(host.clock().Now(), Activation::Timers::kEndWithIt);
  return activation != nullptr || cold.IsLoading(actor);
}

void ServingShard::Retire(Activation& activation) {
  const ActorType& type = activation.type();
  const ActorId actor = activation.id();
  auto waiting = activations_.Remove(activation);
  if (!waiting) return;
  worker_.Touch(id());  // A move may have waited only for the end of this activation.
  for (auto call = waiting->rbegin(); call != waiting->rend(); ++call) {
    // A letter goes back to its lane instead of being parked. During a move, so does any call of
    // an actor to its caller, because later calls of that actor could overtake a parked one.
    if (IsLetter((*call)->header().id) || (phase_.moving && IsFromActor(**call)))
      (*call)->Finish(Moved());
  }
  std::erase_if(*waiting, [](const auto& call) { return call->answered(); });
  if (!waiting->empty() && parked_.calls.empty()) parked_.since = host.clock().Now();
  parked_.calls.insert(parked_.calls.begin(), std::make_move_iterator(waiting->begin()),
                       std::make_move_iterator(waiting->end()));
  const StoredActor* stored = commits.store().Find(actor);
  const WakeTime wake =
      stored == nullptr ? WakeTime() : BooksSummary::Of(stored->books).agenda.wake;
  if (commits.durable()) {
    waker_.OnRetired(actor, wake);
    if (cold.LetGo(actor)) worker_.MarkDue(id());  // The next tick evicts it.
  }
  Unpark();
  if (!wake.at_once()) return;
  if (phase_.moving) {
    move_.due.insert(actor);  // It is activated if the move is given up.
  } else {
    Activate(actor, type);
  }
}

void ServingShard::LookAfter(Activation& activation) {
  activations_.LookAfter(activation);
  worker_.OnEarlierWork(id());
}

void ServingShard::WakeAt(const ActorId& actor, absl::Time due) {
  waker_.WakeAt(actor, due);
  worker_.MarkDue(id());
}

void ServingShard::Nudge(const ActorId& actor) {
  waker_.Begin(actor, OpenWakes::kShard, [](Activation& woken) { woken.Nudge(); });
}

void ServingShard::OnLoadedAfterAll(const ActorId& actor) {
  if (!WhyLost(commits.store(), actor).empty()) return;  // It stays unfit for that reason.
  if (Activation* activation = Find(actor)) activation->OnLoadedAfterAll();
}

// The actor's bugs are forgiven only once the erasure is safe. Otherwise a failover could bring
// back the state that has caused them, and the next primary would run it.
void ServingShard::OnErased(const ActorId& actor) {
  cold.OnErased(actor);
  activations_.SetSuspended(actor, false);
  const auto commands = worker_.quarantine().Resume(actor);
  if (!commands || worker_.quarantine().WhyNotResume(host.clock().Now(), actor)) return;
  commits.Hold({commits.newest_batch()}, [this, commands](bool safe) {
    if (!safe) return;
    for (const Forgive& command : *commands) worker_.Propose(command);
  });
}

ShardPart* ServingShard::PartOf(TableId table) {
  const auto found = std::ranges::find(parts_, table, [](const auto& part) { return part.first; });
  return found == parts_.end() ? nullptr : found->second.get();
}

// ---- For the replica

void ServingShard::TakeChanges(uint64_t batch, ActorSource::Take take) {
  BatchWatcher* const watcher = worker_.batch_watcher;
  const auto of_actors = [&](ActorSource::Take into) {
    if (watcher == nullptr) return commits.TakeChanges(batch, into);
    commits.TakeChanges(batch, [&](const ActorId& actor, ActorChange&& change) {
      watcher->BeforeChange(*this, actor);
      into(actor, std::move(change));
    });
    watcher->AfterChanges(*this);
  };
  if (commits.durable()) {
    index_.Add(commits.store(), of_actors, take);
  } else {
    of_actors(take);
  }
  if (channels_ != nullptr) channels_->Write(batch, take);
}

void ServingShard::ReleaseAnswers() {
  const uint64_t safe_batch = commits.Release();
  if (channels_ != nullptr) channels_->OnSafe(safe_batch);
}

// A staged change may belong to an actor that is not in use any more. The next batch compares that
// change with the actor's entries in the store, so nothing is evicted before that batch is made.
bool ServingShard::AllowsEviction() const { return !phase_.starting && !commits.has_staged(); }

// ---- Maps, restores and time

void ServingShard::BeforeMap() {
  const bool held = Restoration::Of(worker_.map()).held();
  hold_has_ended_ = std::exchange(phase_.held, held) && !held;
}

void ServingShard::OnMap() {
  if (channels_ != nullptr) channels_->OnMap();
  for (const auto& [table, part] : std::vector(parts_)) part->OnMap();
  if (std::exchange(hold_has_ended_, false)) OnReleased();
}

// The hold has left all work where it was, so the shard looks for it like a new primary.
void ServingShard::OnReleased() {
  for (Activation* activation : activations_.List()) activation->Nudge();
  if (phase_.takes_calls()) StartActors();
  worker_.OnEarlierWork(id());
}

void ServingShard::OnQuarantine(const ActorId& actor) {
  if (registry_.Find(actor.type) != nullptr && phase_.takes_calls())
    Activate(actor, [](Activation& activation) { activation.OnQuarantine(); });
}

void ServingShard::SetRestoreNote(std::string note) {
  phase_.closed = !note.empty();
  restore_note_ = std::move(note);
}

void ServingShard::WriteRestoreNote(std::string note, kj::Own<InboundCall> call) {
  const StoredActor stored{.state = std::make_shared<const std::string>(note)};
  commits.Store(RowOfRestoreNote(), note.empty() ? nullptr : &stored);
  commits.AnswerWhenAllIsSafe(kj::mv(call), EmptyResults());
  // The actors need not wait until the erasure of the note is safe, because their changes go into
  // the same batch or a later one.
  const bool opens = phase_.closed && note.empty();
  SetRestoreNote(std::move(note));
  if (opens) StartActors();
}

void ServingShard::TickActors(absl::Time now) {
  commits.Tick(now);
  if (waker_.next() != absl::InfiniteFuture()) waker_.WakeDue();
  if (commits.durable()) cold.Tick();
}

void ServingShard::CheckDeadlines(absl::Time now) {
  activations_.Look(now, worker_.memory().budget().IdleTimeMax(), space.IdleObjectsMax());
  for (auto& call : TakeLateCalls(parked_.calls, now))
    call->Finish(Overloaded(WhyParked(*call, now)));
}

// Returns the error message for a call that was parked until its deadline.
std::string ServingShard::WhyParked(const InboundCall& call, absl::Time now) const {
  if (phase_.closed) return WhyClosed(id());
  return absl::StrCat(
      "no answer to a call to ", worker_.NameOf(call.header().actor),
      " before its deadline: shard ", id(), " is moving to another node, for ",
      absl::FormatDuration(absl::Trunc(now - parked_.since, absl::Milliseconds(1))), ", and ",
      commits.replica().WhyNoRoom().empty() ? "the voters have not agreed to the move yet"
                                            : "the disks that it is kept on are full");
}

absl::Time ServingShard::NextWork(absl::Time now) const {
  if (phase_.moving || cold.waits_for_memory() || !parked_.calls.empty()) return now;
  const absl::Time next =
      std::min({activations_.NextLook(), newer_program_.next_try(),
                channels_ == nullptr ? absl::InfiniteFuture() : channels_->next_tick()});
  if (waker_.next() == absl::InfiniteFuture() || phase_.held) return next;
  return std::min(next, now + (waker_.next() - worker_.WallNow()));
}

// ---- For `troupe status`

absl::Time ServingShard::StalledSince() const {
  return std::min(commits.stuck_since(),
                  parked_.calls.empty() ? absl::InfiniteFuture() : parked_.since);
}

size_t ServingShard::NoteWaits(absl::Time now, LongestWait& longest) const {
  activations_.NoteWaits(now, longest);
  if (const absl::Duration time = now - commits.stuck_since(); time > longest.time) {
    longest = {time, absl::StrCat("for the replicas of shard ", id(),
                                  commits.durable() ? " or their disks" : "")};
  }
  if (channels_ == nullptr) return 0;
  LongestWait expected;  // It is no trouble that calls wait for `troupe release`.
  return channels_->deliveries().NoteWaits(phase_.held ? expected : longest);
}

void ServingShard::AddDeadLetters(Tally& out) const {
  if (channels_ == nullptr) return;
  const DeadLetters& dead = channels_->dead_letters();
  out.Add(dead.size(), [&dead] { return dead.DescribeOne(); });
}

}  // namespace troupe
