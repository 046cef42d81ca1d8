#include "troupe/actors/activation/kept_state.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/work.h"

namespace troupe {

// `inbound` looks random, so the sums of two runs do not meet.
Id128 TurnFrame::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  uint64_t& ordinal = ordinals[{callee, interface_id, method_id}];
  return {inbound.hi + interface_id, inbound.lo + (uint64_t{method_id} << 48) + ordinal++};
}

Id128 TurnFrame::TakeId(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  uint64_t& ordinal = ordinals[{callee, interface_id, method_id}];
  return DerivedId(inbound, callee, interface_id, method_id, ordinal++);
}

void TurnFrame::Identify(const ActorId& self, Id128 id, const CallChain& callers) {
  inbound = id;
  chain.reserve(callers.size() + 1);
  chain = callers;
  chain.push_back({self, LinkOf(id)});
}

KeptState::KeptState(ActorSelf& self) : state(std::make_shared<const std::string>()), self_(self) {}

void KeptState::Load(const StoredActor& stored) {
  state = stored.state;
  if (stored.version.epoch == self_.shard.epoch()) batch = stored.version.seq;
  ActorBooks books = ActorBooks::Read(stored.books, stored.written);
  const BooksSummary& summary = books.summary;
  was_dated = summary.used != absl::InfinitePast();
  begun = books.begun;
  if (summary.agenda != Agenda()) agenda = std::make_shared<const Agenda>(summary.agenda);
}

ActorRows& KeptState::Rows() {
  if (rows != nullptr) return *rows;
  const auto stored = [&self = self_](uint64_t id) {
    const StoredActor* row = self.shard.store().Find(RowId{self.id, id}.Encode());
    return row == nullptr ? nullptr : row->state;
  };
  rows = std::make_unique<ActorRows>(agenda == nullptr ? 0 : agenda->tables, stored,
                                     [&self = self_] { return self.shard.store().partial(); });
  return *rows;
}

// ---- Turns

TurnFrame& KeptState::Frame() {
  if (turn->direct != nullptr && turn->frame.chain.empty())
    turn->unread_call = &self_.OrdinaryOf(*turn->direct)->header();
  if (const CallHeader* call = std::exchange(turn->unread_call, nullptr)) {
    turn->frame.Identify(self_.id, InboundId(*call), call->chain);
    if (const auto* by = std::get_if<ActorCall>(&call->id))
      turn->frame.relay =
          IsToldLetter(call->id) ? Congestion::OfMethod(self_.id, call->method_id) : by->relay;
    if (call->by_actor) turn->frame.relay = Congestion::kUnknownMethod;
  }
  // All letters of an actor wait for its activation.
  if (turn->kind == TurnKind::kActivate)
    turn->frame.relay = Congestion::OfMethod(self_.id, UINT16_MAX);
  return turn->frame;
}

void KeptState::GoBack(OpenTurn& failed) {
  failed.letters.clear();
  if (rows != nullptr) rows->Undo();
}

void KeptState::Erase() {
  if (self_.parts != nullptr) self_.parts->OnErase();
  SaveRows();
  state = std::make_shared<const std::string>();
  state_changed = true;
}

void KeptState::SaveRows() {
  if (!has_unsaved_rows()) return;
  if (savepoint != nullptr && !savepoint->Cover(*rows)) {
    kj::throwFatalException(
        Failed(absl::StrCat("calls that can still be undone would change more than ",
                            kSavepointBytesMax >> 20, " MiB or ", kSavepointRowsMax, " rows of ",
                            self_.Name(), ", so the turn has been undone")));
  }
  rows->Save();
}

bool KeptState::NoteMoved(OpenTurn& saved) {
  const bool told = !saved.letters.empty();
  if (told && savepoint != nullptr && !self_.mutations.told_before_commit) {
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
  kj::throwFatalException(Failed(absl::StrCat(
      "actor ", self_.Name(), " called ", std::string(called),
      reads > 0 ? " in a $Troupe.readOnly method" : " outside of its turns",
      ": call it in a turn that may change the actor, such as a method without $Troupe.readOnly")));
}

void KeptState::RequireTurnThatGoesOn(std::string_view called) const {
  RequireTurn(called);
  if (turn->kind != TurnKind::kDeactivate) return;
  kj::throwFatalException(Failed(
      absl::StrCat("actor ", self_.Name(), " called ", std::string(called),
                   " in OnDeactivate(), its object's last turn: call it in an earlier one")));
}

void KeptState::RequireRun(std::string_view called) const {
  RequireFinal(called);
  if (in_run()) return;
  kj::throwFatalException(Failed(absl::StrCat("actor ", self_.Name(), " called ",
                                              std::string(called), kWhereNoEffectIsAllowed)));
}

void KeptState::RequireFinal(std::string_view called) const {
  if (open() && turn->tentative) kj::throwFatalException(self_.parts->holder()->Forbid(called));
}

Id128 KeptState::OwnTurnId() const {
  return DerivedId({self_.shard.lineage(), self_.shard.epoch()}, self_.id, 0, 0,
                   self_.shard.next_turn);
}

// ---- Changes that go to the copies

void KeptState::MarkDirty() {
  constexpr size_t kUpdateBytes = 256;  // Without the state and the rows.
  if (self_.stopped) return;
  NextBatch& next = self_.shard.next_batch;
  if (dirty_bytes_ == 0) {
    dirty_index_ = next.active.size();
    next.active.push_back(this);
    batch = next.number = self_.shard.AskForBatch();
  }
  const size_t bytes =
      kUpdateBytes + (state_changed ? state->size() : 0) + (rows ? rows->saved().bytes() : 0);
  next.bytes += bytes - std::exchange(dirty_bytes_, bytes);
}

void KeptState::Stage() {
  if (dirty_bytes_ == 0) return;
  self_.shard.next_batch.active[dirty_index_] = nullptr;
  self_.shard.next_batch.Stage(self_.id, TakeChange());
}

SafePoint KeptState::Needed(ReadTicket ticket) const {
  if (open() && self_.mutations.outgoing_early) return {};
  const bool knows_others = has_local_calls && !self_.mutations.exposed_not_awaited;
  return {std::max(batch, knows_others ? self_.shard.next_batch.number : 0), ticket.confirmation};
}

kj::Promise<void> KeptState::EarlierSafe() {
  Fulfiller<void> caller;
  auto safe = caller.MakePromise();
  self_.shard.Hold(Needed(), [caller = kj::mv(caller)](bool ok) mutable {
    ok ? caller.Fulfill() : caller.Reject(Disconnected("the shard has moved"));
  });
  return safe;
}

ActorChange KeptState::TakeChange() {
  ActorBooks books{{agenda == nullptr ? Agenda() : *agenda}, begun};
  if (self_.type.options.expire_after && !state->empty()) {
    books.summary.used = self_.turns.LastUse();
    books.summary.life = *self_.type.options.expire_after;
  }
  ActorChange change{
      .state = state_changed ? state : nullptr,
      .books = books.Encode(begun == nullptr ? absl::Time() : self_.host.clock().Recent())};
  change.removed = state->empty() && change.books.empty();
  if (rows != nullptr) change.rows = rows->TakeChanges();
  Spend(self_.host.clock(), Work::kState, SizeOfRow(change.state));
  state_changed = false;
  dirty_bytes_ = 0;
  return change;
}

}  // namespace troupe
