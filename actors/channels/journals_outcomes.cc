// Journals: notes the outcomes of steps, and hands them to their runs in order.
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/channels/journals.h"

namespace troupe {

bool Journals::Run::HasRoomFor(const Payload& results) const {
  return results.size_bytes() <= kJournalBytesMax / kStepsMax ||
         bytes + results.size_bytes() <= kJournalBytesMax;
}

bool Journals::Run::HasRoomForQuery(const Payload& outcome, bool to_other_actor) const {
  const size_t parts = to_other_actor ? 1 : 2;
  return steps.size() < kQueriesMax / parts &&
         bytes + outcome.size_bytes() <= kQueryBytesMax / parts;
}

bool QueryKind::IsTurnedAway(const CallOutcome& outcome) const {
  if (const auto* error = std::get_if<kj::Exception>(&outcome)) return IsPassing(*error);
  return says_try_later != nullptr && says_try_later(std::get<Payload>(outcome));
}

Journals::Step& Journals::Record(Runs::value_type& named, const StepKey& key, Ending outcome,
                                 Payload params) {
  Run& run = named.second;
  Step& step = StepOf(named, {key.step, key.callee});
  Drop(run, step);
  step.note = {.run = key.run, .step = key.step, .outcome = outcome, .heard = ++run.heard};
  step.checksum = key.checksum;
  run.bytes += (step.params = std::move(params)).size_bytes();
  run.rests_since = absl::InfiniteFuture();
  return step;
}

void Journals::NoteDirect(const ActorId& actor, const StepKey& key, const Payload& results) {
  if (log_.mutations().direct_step_forgotten) return;
  auto& run = *runs_.try_emplace({key.run, actor}).first;
  const bool fits = run.second.HasRoomFor(results);
  NoteChange(Record(run, key, fits ? Ending::kResults : Ending::kGone, fits ? results : Payload()));
}

void Journals::NoteOpenEffect(const ActorId& actor, const StepKey& key) {
  auto& run = *runs_.try_emplace({key.run, actor}).first;
  if (!run.second.HasRoomForQuery({}, key.callee != actor)) return;
  Step& step = Record(run, key, Ending::kOpen, {});
  step.note.query = true;
  NoteChange(step);
}

// Whatever follows from the outcome asks for a batch. Most runs end before there is one.
void Journals::NoteQuery(const ActorId& actor, const StepKey& key, const CallOutcome& outcome,
                         const QueryKind& kind, std::optional<uint32_t> place) {
  auto& run = *runs_.try_emplace({key.run, actor}).first;
  run.second.has_slept |= kind.only_time;
  Payload params = EncodeOutcome(outcome);
  if (!run.second.HasRoomForQuery(params, key.callee != actor) || log_.mutations().query_forgotten)
    return;
  const bool failed = !std::holds_alternative<Payload>(outcome);
  // A received payload would keep the whole buffer of its connection.
  Step& step =
      Record(run, key, failed ? Ending::kError : Ending::kResults, Payload::Copy(params.words()));
  step.note.query = true;
  step.note.undone = !kind.has_effect;
  step.note.turned_away = kind.IsTurnedAway(outcome);
  if (place) step.note.heard = *place;
  if (!kind.only_order || run.second.shares_waits) Enlist(step);
  if (kind.has_effect || unwritten_bytes_ >= kQueryBytesMax / 2) owner_.MarkDirty();
}

void Journals::ShareWaits(const ActorId& actor, Id128 id) {
  Run& run = runs_[{id, actor}];
  if (std::exchange(run.shares_waits, true)) return;
  for (auto& [name, step] : run.steps) {
    if (step.entry == nullptr) Enlist(step);
  }
}

// If one such read has to wait this time, the later ones must not overtake it.
bool Journals::ComesAtOnce(const StepNote& query) const {
  const auto of_run = [&query](const auto& placed) { return placed.second.run == query.run; };
  return query.heard == kAtOnce && query.outcome == Ending::kResults &&
         !pauses_.contains(query.run) && !held_.contains(query.run) &&
         std::none_of(heard_.begin(), heard_.upper_bound(kAtOnce), of_run);
}

bool Journals::MayRenewAtOnce(const ActorId& actor, const StepKey& key) {
  const Step* step = Find(actor, key.run, key.step, key.callee).second;
  return step != nullptr && step->note.stale && ComesAtOnce(step->note);
}

std::optional<Journals::Recalled> Journals::Recall(const ActorId& actor, const StepKey& key) {
  const auto [run, step] = Find(actor, key.run, key.step, key.callee);
  if (step == nullptr || !step->MayBeMadeAnew() || !IsFinal(step->note)) return std::nullopt;
  run->rests_since = absl::InfiniteFuture();
  const StepNote& note = step->note;
  Recalled known{step->params, note.heard, step->checksum.value() == key.checksum.value(),
                 note.stale != 0, note.heard < run->last_kept_read};
  if (!note.stale && ComesAtOnce(note)) return known;
  Fulfiller<Payload> caller;
  known.outcome = caller.MakePromise();
  Replay(note.heard, {key.run, kj::mv(caller), DecodeOutcome(note.outcome, step->params)});
  return known;
}

// A choice is a step without results, which has its value in place of a checksum.
uint64_t Journals::Choose(const ActorId& actor, Id128 run, Id128 name, uint64_t fresh) {
  if (const Step* step = Find(actor, run, name, actor).second) return step->checksum.value();
  NoteDirect(actor, {run, name, actor, fresh}, EmptyResults());
  return fresh;
}

std::optional<uint64_t> Journals::RecallOrNote(const ActorId& actor, Id128 id, Id128 name,
                                               uint64_t choice) {
  const auto [run, step] = Find(actor, id, name, actor);
  if (step != nullptr) return step->checksum.value();
  if (run != nullptr) Choose(actor, id, name, choice);
  return std::nullopt;
}

kj::Promise<Payload> Journals::InOrder(Id128 run, CallOutcome&& outcome) {
  Fulfiller<Payload> caller;
  auto answer = caller.MakePromise();
  HandOut({run, kj::mv(caller), std::move(outcome)});
  return answer;
}

void Journals::Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params) {
  const auto [run, step] = Find(caller, answer.run, answer.step, callee);
  if (step != nullptr && step->note.ask == answer.ask) {
    const bool fits = answer.outcome != Ending::kResults || run->HasRoomFor(params);
    const auto wait = IsFinal(answer) && !answer.undone ? waits_.end() : waits_.find(answer.ask);
    // After a failover, a method must hear the same refusal.
    const bool refused =
        !IsFinal(answer) && (step->cut || (wait != waits_.end() && !wait->second.may_ask_again));
    StepNote& note = step->note;
    note.query = IsFinal(answer) && wait != waits_.end() && wait->second.ask.may_be_query &&
                 run->HasRoomForQuery(params);
    note.outcome = refused ? Ending::kError : fits ? answer.outcome : Ending::kGone;
    note.undone |= note.outcome == Ending::kError;
    note.heard = ++run->heard;
    if (fits && IsFinal(note)) run->bytes += (step->params = params).size_bytes();
    NoteChange(*step);
    if (answer.undone && !refused) {
      note.undone = true;
      if (note.timed_out == 0 && !note.query) {
        Drop(*run, *step);
        run->steps.erase({answer.step, ActorId(callee)});
      }
    }
  }
  for (auto at = waits_.find(answer.ask); at != waits_.end(); at = waits_.find(answer.ask)) {
    Wait wait = Take(at);
    if (!IsFinal(answer) && wait.may_ask_again) {
      AskAgain(std::move(wait));
    } else {
      HandOut(EndOf(wait, DecodeOutcome(answer.outcome, params)));
    }
  }
}

void Journals::HandOut(Heard&& heard, uint32_t place) {
  heard_.emplace_hint(heard_.end(), place, std::move(heard));
  settle_next_.RequestBeforeLast();
}

void Journals::Replay(uint32_t place, Heard&& heard) {
  HandOut(std::move(heard), log_.mutations().replay_unordered ? 0 : place);
}

void Journals::Wake(Id128 run) {
  if (held_.contains(run)) Replay(UINT32_MAX, {run, {}, Payload(), true});
}

Journals::Pause::~Pause() {
  if (journals_ == nullptr) return;
  journals_->Wake(entry_->first);
  journals_->pauses_.erase(entry_);
}

// Returns the outcome that the run of `next` hears now, or nothing while it pauses.
Journals::HeardQueue::node_type Journals::PassThroughHeld(HeardQueue::node_type next) {
  const Id128 run = next.mapped().run;
  const bool only_wakes = next.mapped().only_wakes;
  if (!only_wakes) held_[run].insert(std::move(next));
  if (pauses_.contains(run)) return {};
  HeardQueue& held = held_[run];
  auto first = held.extract(held.begin());
  if (held.empty()) held_.erase(run);
  if (only_wakes) Wake(run);
  return first;
}

// Hands out one outcome at a time, when all that follows from the last one is done. The first
// execution needs that, too, or its tasks would interleave otherwise than in a repeat (C10).
void Journals::SettleNext() {
  if (heard_.empty()) return;
  auto next = heard_.extract(heard_.begin());
  const Id128 run = next.mapped().run;
  if (pauses_.contains(run) || held_.contains(run)) next = PassThroughHeld(std::move(next));
  if (next && !next.mapped().only_wakes)
    Settle(next.mapped().fulfiller, std::move(next.mapped().outcome));
  if (!heard_.empty()) settle_next_.RequestBeforeLast();
}

}  // namespace troupe
