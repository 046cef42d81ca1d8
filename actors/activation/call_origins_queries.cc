// CallOrigins: journals what a run learns without a letter (docs/channels.md C14, C15).
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/pool_key.h"

namespace troupe {
namespace {

CallOutcome OutcomeOf(Outcome<Payload>& got) {
  return got.ok() ? CallOutcome(got.value()) : kj::cp(got.exception());
}

// A read may wait for a lock of its own run, whose transaction cannot go on during a pause.
constexpr kj::Duration kReadBesideLocksLimit = 100 * kj::MILLISECONDS;

}  // namespace

bool CallOrigins::KeepsQueries() const { return kept_.open() && MayRunAgain(); }

void CallOrigins::NoteBegun() {
  if (self_.stopped) return;
  self_.turns.NoteBegun();
  TurnFrame& frame = kept_.Frame();
  if (frame.has_waits) self_.shard.journals().ShareWaits(self_.id, frame.inbound);
  for (; !frame.early_reads.empty() && KeepsQueries(); frame.early_reads.pop_front()) {
    const auto& read = frame.early_reads.front();
    const Id128 step = frame.TakeStep(read.callee, read.interface_id, read.method_id);
    const LazyChecksum checksum(read.interface_id, read.method_id, read.params);
    self_.shard.journals().NoteQuery(self_.id, {frame.inbound, step, read.callee, checksum},
                                     read.results, {}, Journals::kAtOnce);
  }
}

// Makes the call unless the journal has its outcome.
kj::Promise<Payload> CallOrigins::Query(StepKey key, kj::FunctionParam<kj::Promise<Payload>()> call,
                                        QueryKind kind) {
  Journals& journals = self_.shard.journals();
  const uint64_t turn = kept_.turn->number;
  if (auto known = journals.Recall(self_.id, key)) {
    const bool holds = known->fits && !known->stale && !kind.only_order;
    const bool polls_the_past = kind.only_time && known->precedes_kept_read;
    if (holds || polls_the_past) return kj::mv(known->outcome);
    return HearAgain(std::move(key), kind, turn, *std::move(known), call());
  }
  if (kind.has_effect) journals.NoteOpenEffect(self_.id, key);
  return Hear(std::move(key), kind, turn, call());
}

bool CallOrigins::KeepsQueriesOf(Id128 run, uint64_t turn) const {
  return kept_.Runs(run) && kept_.turn->number == turn;
}

// Writes the outcome of a query into the journal, which passes it on (C10).
Task<Payload> CallOrigins::Hear(StepKey key, QueryKind kind, uint64_t turn,
                                kj::Promise<Payload>&& query) {
  auto origin = OfTurns();
  auto got = co_await Settled(query);
  if (IsDetached(*origin)) co_await Fail(Deactivated());
  const auto note = [&] {
    CallOutcome outcome = OutcomeOf(got);
    Journals& journals = self_.shard.journals();
    if (KeepsQueriesOf(key.run, turn)) journals.NoteQuery(self_.id, key, outcome, kind);
    return journals.InOrder(key.run, std::move(outcome));
  };
  got = co_await Settled(note());
  if (!got.ok()) co_await Fail(kj::mv(got.exception()));
  co_return std::move(got.value());
}

// Ends as `query` does, but in the place that an earlier execution has given it.
Task<Payload> CallOrigins::HearAgain(StepKey key, QueryKind kind, uint64_t turn,
                                     Journals::Recalled known, kj::Promise<Payload> query) {
  auto origin = OfTurns();
  auto earlier = co_await Settled(known.outcome);
  if (IsDetached(*origin)) co_await Fail(Deactivated());
  const bool has_scope =
      kept_.open() && kept_.Frame().ordinals.contains({self_.id, kActivationInterface, 0});
  if (has_scope && known.fits && key.callee != self_.id && !IsPoolKey(key.callee.key))
    query = self_.host.timer().timeoutAfter(kReadBesideLocksLimit, kj::mv(query));
  std::optional<Journals::Pause> pause(std::in_place, self_.shard.journals(), key.run);
  auto got = co_await Settled(query);
  pause.reset();
  if (IsDetached(*origin)) co_await Fail(Deactivated());
  // If one task ended here, the others would take the numbers of its steps.
  if (!kind.only_order && known.fits && kind.IsTurnedAway(OutcomeOf(got))) got = std::move(earlier);
  if (KeepsQueriesOf(key.run, turn))
    self_.shard.journals().NoteQuery(self_.id, key, OutcomeOf(got), kind, known.place);
  if (!got.ok()) co_await Fail(kj::mv(got.exception()));
  co_return std::move(got.value());
}

// A tentative turn has no effects outside its actor, so it may go another way.
bool CallOrigins::KeepsOtherWaits() const {
  return !self_.stopped && KeepsQueries() && !kept_.turn->tentative;
}

kj::Promise<Payload> CallOrigins::Request(const OutsideRequest& request,
                                          kj::FunctionParam<kj::Promise<Payload>()> send) {
  if (!KeepsOtherWaits()) return send();
  NoteBegun();
  TurnFrame& frame = kept_.Frame();
  const Id128 step = frame.TakeId({0, request.target}, TurnFrame::kWaits, 0);
  return Query({frame.inbound, step, self_.id, ArgumentHash(0, 0, request.content)}, send,
               {.has_effect = request.has_effect, .says_try_later = request.says_try_later});
}

kj::Promise<void> CallOrigins::InOrder(kj::Promise<void> wait,
                                       std::optional<absl::Duration> sleep) {
  if (!KeepsOtherWaits() || self_.mutations.wait_forgotten) return wait;
  TurnFrame& frame = kept_.Frame();
  frame.has_waits = true;
  if (kept_.turn->noted) self_.shard.journals().ShareWaits(self_.id, frame.inbound);
  // Sleeps are counted for each duration, because a run may skip some.
  const uint64_t kind = sleep ? absl::ToInt64Nanoseconds(*sleep) : UINT64_MAX;
  const Id128 step = frame.TakeId({kind, ""}, TurnFrame::kWaits, 0);
  auto call = [&] { return wait.then([] { return EmptyResults(); }); };
  return Query({frame.inbound, step, self_.id, {}}, call,
               {.only_order = true, .only_time = sleep.has_value()})
      .ignoreResult();
}

}  // namespace troupe
