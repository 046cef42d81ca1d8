#include "troupe/actors/activation/kept_state.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/state_editor.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// How long a one-way call waits for a node that has its method, if a client may have made up its
// target (C22).
constexpr absl::Duration kDoubtfulCallWaits = absl::Seconds(30);

// Returns true if the program has named the target's type by Know(), so that a node which hosts the
// type may still start.
bool IsExpected(const Registry& registry, const Letter::Content& call) {
  const auto known = registry.languages().find(call.target.type);
  return known != registry.languages().end() &&
         (TableOf(call) != 0 || known->second.findSuperclass(call.interface_id) != nullptr);
}

// Returns true if the cluster does not seem to have the call's type or method. A type that only
// other programs host is believed to have the method. Unless a client has published the call, it is
// enough that the type has the interface, because the method may come from a newer node.
bool SeemsMadeUp(const ActivationWorker& worker, const Letter::Content& call) {
  if (IsObserverKey(call.target.key)) return false;
  const ActorType* type = worker.registry().Find(call.target.type);
  if (type == nullptr)
    return worker.map().FindType(call.target.type) == nullptr &&
           !IsExpected(worker.registry(), call);
  if (TableOf(call) != 0 || type->FindMethod(call.interface_id, call.method_id)) return false;
  return !call.metadata.Find(kPublishedByClient).empty() ||
         type->interface.findSuperclass(call.interface_id) == nullptr;
}

// Returns true if a client may have chosen the call's target. The program chooses the interface of
// a call, but a ref that a client has passed can name any type. A topic, whose calls are the ones
// that have a time to lapse, gets both the type and the interface from its callers.
bool MayBeChosenByClient(const Letter::Content& call, const ReplyNote& note) {
  if (TableOf(call) != 0) return !HasFlag(call, kUrgent);
  if (note.lapses == ReplyNote().lapses) return call.target.type != call.interface_id;
  static const std::string subscribed = OfSubscriber(kPublishedByClient);
  return !call.metadata.Find(kPublishedByClient).empty() || !call.metadata.Find(subscribed).empty();
}

bool IsDoubtful(const ActivationWorker& worker, const Letter::Content& call,
                const ReplyNote& note) {
  // An honest call to a type that starts late looks the same, and must not be lost. So a call is
  // doubted only if its cause may be an untrusted caller.
  return MayBeChosenByClient(call, note) && SeemsMadeUp(worker, call) &&
         (!call.metadata.Find(kUser).empty() || worker.registry().judges_callers());
}

// Makes the letter of a one-way call. A doubtful call gets a time at which it fails.
Letter MakeToldLetter(const ActivationWorker& worker, Letter::Content call) {
  ReplyNote note{.outcome = Ending::kGone};
  std::string_view rest = call.note;
  TakeFlat(rest, note);
  if (!IsDoubtful(worker, call, note)) return Letter(call);
  note.lapses = static_cast<uint32_t>(absl::ToUnixSeconds(worker.WallNow() + kDoubtfulCallWaits));
  const std::string bytes = std::string(BytesOfNote(note)).append(rest);
  call.note = bytes;
  return Letter(call);
}

// Returns the congested place, if any, that a one-way call would meet.
std::optional<Congestion::Place> FindCongestion(const ActorSelf& from, const ActorId& target,
                                                uint16_t method_id) {
  Congestion& congestion = from.worker.congestion();
  if (congestion.empty()) return std::nullopt;
  return congestion.Find(from.shard.id(), ShardOf(target, from.worker.map()), target, method_id);
}

}  // namespace

std::string VersionOfState(std::string_view state) {
  return absl::StrCat(absl::Hex(HashedId(state).lo, absl::kZeroPad16));
}

KeptState::KeptState(ActorSelf& self) : self_(self) {}

void KeptState::Load(const StoredActor& stored) {
  state.Set(stored.state);
  if (stored.version.epoch == self_.shard.commits.epoch()) batch = stored.version.seq;
  ActorBooks books = ActorBooks::Read(stored.books, stored.written);
  const BooksSummary& summary = books.summary;
  was_dated_ = summary.used != absl::InfinitePast();
  begun = books.begun;
  if (summary.agenda != Agenda()) agenda = std::make_shared<const Agenda>(summary.agenda);
}

ActorRows& KeptState::Rows() {
  if (rows != nullptr) return *rows;
  const auto stored = [&self = self_](uint64_t id) {
    const StoredActor* row = self.shard.commits.store().Find(RowId{self.id, id}.Encode());
    return row == nullptr ? nullptr : row->state;
  };
  rows =
      std::make_unique<ActorRows>(agenda == nullptr ? 0 : agenda->tables, stored,
                                  [&self = self_] { return self.shard.commits.store().partial(); });
  return *rows;
}

size_t KeptState::UsedStateBytes() {
  if (!state.knows_garbage()) {
    if (state.size() < kEditedStateBytesMin || self_.type.plain_state == nullptr)
      return state.size();
    state.SetGarbage(GarbageIn(*state.base()));
  }
  return state.size() - state.garbage_bytes();
}

// ---- Turns

namespace {

// Below this format level, a node of 1.0.0-rc.1 may replay the run, and would take its id from the
// call and not from the journal.
constexpr uint32_t kLevelOfFreshRunIds = 2;

// Returns true if a client has chosen the call's id, and so could use it again once the shard has
// forgotten the answer. Not so if the run passes an idempotency key on to durable actors, which
// must recognize its calls by their ids (KeyOfEffects() in call_origins.cc). Their runs get the
// fresh ids instead.
bool NeedsFreshRunId(const CallId& id, const ClusterState& map, ShardId shard) {
  if (const auto* by = std::get_if<ActorCall>(&id)) return by->key && map.IsDurable(shard);
  if (map.format_level < kLevelOfFreshRunIds) return false;
  return !HasKey(id) || map.IsDurable(shard) || !map.IsOnDisk();
}

}  // namespace

// For the turn of a call. The actor's own turns begin with a frame.
TurnFrame& KeptState::MakeFrame() {
  if (turn->call.get() == nullptr)  // The activation has stopped, so nothing leaves this turn.
    return *(turn->frame = std::make_unique<TurnFrame>(self_.id, OwnTurnId(), CallChain()));
  const CallHeader& call = turn->call->header();
  // The turn may now have effects, so its caller's journal must have a direct call as a step (C12).
  if (!IsLetter(call.id)) turn->call->Keep();
  // The high half of a run's id names its call, and the low half may be fresh (C26). The time keeps
  // apart the runs of a cluster that has started again from nothing, or from a backup.
  Id128 id = InboundId(call);
  if (turn->is_replay) {
    if (turn->journal != nullptr && turn->journal->run().hi == id.hi) id = turn->journal->run();
  } else if (NeedsFreshRunId(call.id, self_.worker.map(), self_.shard.id())) {
    id.lo = OwnTurnId().lo ^ static_cast<uint64_t>(absl::ToUnixNanos(self_.worker.WallNow()));
  }
  turn->frame = std::make_unique<TurnFrame>(self_.id, id, call.chain);
  if (call.by_actor) {
    turn->frame->relay = Congestion::kUnknownMethod;
  } else if (const auto* by = std::get_if<ActorCall>(&call.id)) {
    turn->frame->relay =
        IsToldLetter(call.id) ? Congestion::OfMethod(self_.id, call.method_id) : by->relay;
  }
  return *turn->frame;
}

void KeptState::GoBack(Turn& failed) {
  failed.letters.clear();
  if (rows != nullptr) rows->Undo();
}

void KeptState::Erase() {
  if (self_.parts != nullptr) self_.parts->OnErase();
  const int64_t growth = (has_unsaved_rows() ? rows->UnsavedGrowth() : 0) -
                         static_cast<int64_t>(UsedStateBytes()) -
                         (state.empty() ? 0 : kNewActorBytes);
  SaveRows();
  ChargeStorageQuota(self_, turn->metadata, growth);
  state.Set(std::make_shared<const std::string>());
  state_changed = true;
}

void KeptState::SaveRows() {
  if (!has_unsaved_rows()) return;
  if (savepoint != nullptr && !savepoint->Cover(*rows)) {
    Throw(Failed(absl::StrCat("calls that can still be undone would change more than ",
                              kSavepointBytesMax >> 20, " MiB or ", kSavepointRowsMax, " rows of ",
                              self_.Name(), ", so the turn has been undone")));
  }
  rows->Save();
}

bool KeptState::NoteMoved(Turn& saved) {
  const bool told = !saved.letters.empty();
  if (told && savepoint != nullptr && !Mutated(kToldBeforeCommit)) {
    savepoint->HoldBack(saved.letters, Rows());
    rows->Save();
  } else {
    for (Letter& letter : saved.letters) Post(std::move(letter));
  }
  saved.letters.clear();
  return (self_.parts != nullptr && self_.parts->NoteSavedRows()) || told;
}

void KeptState::RequireTurn(std::string_view called) const {
  if (open()) return;
  Throw(Failed(absl::StrCat(
      "actor ", self_.Name(), " called ", std::string(called),
      reads > 0 ? " in a $Troupe.readOnly method" : " outside of its turns",
      ": call it in a turn that may change the actor, such as a method without $Troupe.readOnly")));
}

void KeptState::RequireTurnThatGoesOn(std::string_view called) const {
  RequireTurn(called);
  if (turn->kind != TurnKind::kDeactivate) return;
  Throw(Failed(
      absl::StrCat("actor ", self_.Name(), " called ", std::string(called),
                   " in OnDeactivate(), its object's last turn: call it in an earlier one")));
}

void KeptState::RequireRun(std::string_view called) const {
  RequireFinal(called);
  if (in_run()) return;
  Throw(Failed(absl::StrCat("actor ", self_.Name(), " called ", std::string(called),
                            kWhereNoEffectIsAllowed)));
}

void KeptState::RequireFinal(std::string_view called) const {
  if (open() && turn->tentative) Throw(self_.parts->holder()->Forbid(called));
}

Id128 KeptState::OwnTurnId() const {
  return DerivedId({self_.shard.commits.lineage(), self_.shard.commits.epoch()}, self_.id, 0, 0,
                   self_.shard.next_turn);
}

// ---- The books

void KeptState::NoteBegunTurn(const InboundCall* call) {
  auto note = std::allocate_shared<BegunTurn>(Recycler<char>());
  if (call == nullptr) {
    note->kind = BegunTurn::Kind::kPart;
    note->table = turn->part;
    note->note = turn->note;
  } else {
    const bool letter = IsLetter(call->header().id);
    note->kind = letter ? BegunTurn::Kind::kLetter : BegunTurn::Kind::kCall;
    note->header = call->header();
    note->header.sending.ended.clear();
    note->deadline = call->deadline();
    // The channel log keeps a letter until it has run, but nothing keeps the call of a client.
    letter ? note->header.chain.clear() : turn->journal->KeepParams(call->params());
    // Only its steps store the id of a run, so a letter's run with a fresh id needs at least one.
    if (letter && std::get<ActorCall>(call->header().id).key)
      turn->journal->RecallOrNote(turn->journal->run(), 0);
  }
  begun = std::move(note);
  MarkDirty();
}

void KeptState::ForgetBegunTurn() {
  if (std::exchange(begun, nullptr) != nullptr) MarkDirty();
}

void KeptState::AnnounceWake() {
  const WakeTime wake = agenda == nullptr ? WakeTime() : agenda->wake;
  // An actor that wakes at once stays active, and needs no call from the shard.
  if (wake.never() || wake.at_once() || self_.unfit())
    return self_.shard.WakeAt(self_.id, absl::InfiniteFuture());
  const absl::Time wall = self_.worker.WallNow();
  const absl::Duration pause =
      self_.supervisor ? self_.supervisor->not_before() - self_.Now() : absl::ZeroDuration();
  const absl::Time due = wake.Due(wall);
  self_.shard.WakeAt(self_.id, pause > absl::ZeroDuration() ? std::max(due, wall + pause) : due);
}

void KeptState::UpdateLastUse() {
  const auto& life = self_.type.options.expire_after;
  if (!was_dated_ && (!life || self_.unfit())) return;  // Malformed books must stay as they are.
  if (open() || savepoint != nullptr) return;
  const StoredActor* stored = self_.shard.commits.store().Find(self_.id);
  if (stored == nullptr || state.empty()) return;
  const BooksSummary books = BooksSummary::Of(stored->books);
  // Each update is replicated, so the stored time may lag by a sixteenth of expire_after.
  const bool outdated = books.life != life.value_or(absl::ZeroDuration()) ||
                        (life && self_.LastUse() > books.used + *life / 16);
  if (outdated && self_.shard.MayChange()) MarkDirty();
}

// ---- Changes that go to the replicas

void KeptState::MarkDirty() {
  constexpr size_t kUpdateBytes = 256;  // The size of a change, without state and rows.
  if (self_.stopped) return;
  const size_t bytes =
      kUpdateBytes + (state_changed ? state.size() : 0) + (rows ? rows->saved().bytes() : 0);
  batch = self_.shard.commits.Add(*this, bytes);
}

SafePoint KeptState::Needed(ReadTicket ticket) const {
  const bool knows_others = has_local_calls && !Mutated(kExposedNotAwaited);
  return {std::max(batch, knows_others ? self_.shard.commits.newest_batch() : 0),
          ticket.confirmation};
}

kj::Promise<void> KeptState::EarlierSafe() {
  Fulfiller<void> caller;
  auto safe = caller.MakePromise();
  self_.shard.commits.Hold(Needed(), [caller = kj::mv(caller)](bool ok) mutable {
    ok ? caller.Fulfill() : caller.Reject(Disconnected("the shard has moved"));
  });
  return safe;
}

ActorChange KeptState::TakeChange() {
  ActorBooks books{{agenda == nullptr ? Agenda() : *agenda}, begun};
  if (self_.type.options.expire_after && !state.empty()) {
    books.summary.used = self_.LastUse();
    books.summary.life = *self_.type.options.expire_after;
  }
  const bool has_patch = !state.patch().empty();
  ActorChange change{
      .state = state_changed && !has_patch ? state.base() : nullptr,
      .books = books.Encode(begun == nullptr ? absl::Time() : self_.host.clock().Recent())};
  change.removed = state.empty() && change.books.empty();
  if (rows != nullptr) change.rows = rows->TakeChanges();
  if (has_patch) change.patched = &state;
  Spend(self_.host.clock(), Work::kState, state_changed ? state.size() : 0);
  state_changed = false;
  return change;
}

// ---- One-way calls

void KeptState::Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                     const Payload& params, const CallMetadata& metadata,
                     std::string_view reply_note, Pacing pacing) {
  RequireTurnThatGoesOn("Tell()");
  if (TaskGroup::CurrentMayRunAgain()) Throw(NotInBody("use Tell()"));
  if (target.type == 0) {
    Throw(
        Failed("Tell() was called with an empty ref, for example of a parameter that was not set"));
  }
  if (IsChildKey(target.key)) {
    Throw(
        Failed(absl::StrCat("actor ", self_.Name(), " cannot use Tell() for its child ",
                            std::string(NameOfChildKey(target.key)),
                            ", because the child may end before the call is sent: make an ordinary "
                            "call, and wait for the answer or drop the promise")));
  }
  const auto limit = [this](const char* what, size_t bytes, size_t most) {
    if (bytes <= most) return;
    Throw(Failed(absl::StrCat("actor ", self_.Name(), " cannot make this one-way call: ", what,
                              " would take ", bytes, " bytes; at most ", most, " are allowed")));
  };
  limit("the key of the called actor", target.key.size(), kKeyBytesMax);
  limit("its parameters", params.size_bytes(), kOneWayCallBytesMax);
  if (!self_.worker.congestion().empty() && pacing == Pacing::kByCongestion)
    CheckCongestion(target, method_id);
  // `descent` names the letter by its cause and its position in the turn. If the letter crashes a
  // node and this turn runs again, the Quarantine recognizes the new letter by it (P8.4).
  const uint64_t call = turn->code.occasion().call;
  const uint64_t parent = call != 0 ? call + self_.key_hash : Frame().inbound.lo;
  const uint64_t descent = (std::rotl(parent, 29) + turn->letters.size() + 1) * 0xBF58476D1CE4E5B9;
  Letter letter = MakeToldLetter(
      self_.worker, {self_.id, target, interface_id, method_id, params.words(),
                     turn->metadata.And(metadata), Letter::Kind::kCall, descent, reply_note});
  const size_t bytes = turn->letter_bytes + letter.bytes().size();
  limit("the one-way calls of this turn", bytes, kOneWayBytesMax);
  if (savepoint != nullptr)
    limit("the one-way calls that can still be undone", bytes + SizeOfRow(savepoint->letters),
          kSavepointLetterBytesMax);
  AddToTurn(std::move(letter));
}

// Two kinds of turns are not refused. One for which a letter waits must go on, or two congested
// actors could wait for each other. One with an effect must not be left half done. In both cases,
// the method is noted as feeding the congestion, so that its later calls are held back instead.
void KeptState::CheckCongestion(const ActorId& target, uint16_t method_id) {
  Congestion& congestion = self_.worker.congestion();
  const auto place = FindCongestion(self_, target, method_id);
  if (!place) return;
  turn->met_congestion = true;
  const Congestion::Place relay = Frame().relay;
  const bool floods = congestion.Has(Congestion::OfFlood(Congestion::OfActor(target))) &&
                      (std::exchange(turn->met_flood, true) || relay == Congestion::kUnknownMethod);
  if ((relay != 0 && !floods) || has_effects()) {
    if (relay != 0) return congestion.NoteFeeder(relay, *place);
    // The next runs of the method may be at other actors of the type. But only a flood justifies
    // refusing the method at all of them.
    const Congestion::Place flood = Congestion::OfFlood(*place);
    if (congestion.Has(flood)) congestion.NoteFeeder(PlaceOfMethod(self_.id.type), flood);
    return congestion.NoteFeeder(PlaceOfMethod(self_.key_hash), *place);
  }
  RefuseTurn();
  Throw(Overloaded(absl::StrCat("actor ", self_.Name(),
                                " cannot make another one-way call now: too many wait for ",
                                self_.worker.NameOf(target),
                                ", or for an actor that it tells; call again later"),
                   ErrorCode::kCongested));
}

// Returns the place that stands for this turn's method at one actor, or at all actors of a type.
Congestion::Place KeptState::PlaceOfMethod(uint64_t actor_or_type) const {
  return HashInput(actor_or_type, 0).Hash(turn->code.occasion().place);
}

bool KeptState::FeedsCongestion() {
  const Congestion& congestion = self_.worker.congestion();
  return !congestion.empty() && Frame().relay == 0 &&
         (congestion.Has(PlaceOfMethod(self_.key_hash)) ||
          congestion.Has(PlaceOfMethod(self_.id.type)));
}

bool KeptState::MayBeFalseRef(const CallHeader& call) const {
  if (call.actor.type == call.interface_id) return false;
  return IsDoubtful(self_.worker,
                    {self_.id, call.actor, call.interface_id, call.method_id, {}, call.metadata},
                    {});
}

void KeptState::TellPart(const ActorId& target, uint16_t method_id, const Payload& params) {
  Letter letter = MakeToldLetter(
      self_.worker, {self_.id, target, kActivationInterface, method_id, params.words()});
  if (open()) return AddToTurn(std::move(letter));
  Post(std::move(letter));
  MarkDirty();
}

void KeptState::AddToTurn(Letter letter) {
  turn->letter_bytes += letter.bytes().size();
  turn->letters.push_back(std::move(letter));
}

void KeptState::Post(Letter letter) {
  self_.worker.memory().OnTaken(letter.bytes().size());
  if (self_.shard.commits.serves()) self_.shard.channels().Post(std::move(letter));
}

}  // namespace troupe
