// Journals: notes the outcomes of steps, and hands them to their runs in order.
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/channels/journals.h"

namespace troupe {

bool Journals::Run::HasRoomFor(const Payload& results) const {
  return results.size_bytes() <= kJournalBytesMax / kStepsMax ||
         bytes + results.size_bytes() <= kJournalBytesMax;
}

bool Journals::Run::HasRoomForQuery(const Payload& outcome) const {
  return steps.size() < kQueriesMax && bytes + outcome.size_bytes() <= kQueryBytesMax;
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

// Whatever follows from the outcome asks for a batch. Most runs end before there is one.
void Journals::NoteQuery(const ActorId& actor, const StepKey& key, const CallOutcome& outcome,
                         Came came) {
  auto& run = *runs_.try_emplace({key.run, actor}).first;
  Payload params = EncodeOutcome(outcome);
  if (!run.second.HasRoomForQuery(params) || log_.mutations().query_forgotten) return;
  const bool failed = !std::holds_alternative<Payload>(outcome);
  // A received payload would keep the whole buffer of its connection.
  Step& step =
      Record(run, key, failed ? Ending::kError : Ending::kResults, Payload::Copy(params.words()));
  step.note.undone = true;
  if (came == Came::kAtOnce) step.note.heard = 0;
  Enlist(step);
  if (unwritten_bytes_ >= kQueryBytesMax) owner_.MarkDirty();
}

kj::Maybe<kj::Promise<Payload>> Journals::Recall(const ActorId& actor, const StepKey& key) {
  const auto [run, step] = Find(actor, key.run, key.step, key.callee);
  if (step == nullptr || !step->note.undone || !IsFinal(step->note) ||
      step->checksum.value() != key.checksum.value())
    return nullptr;
  if (step->note.heard == 0) return kj::Promise<Payload>(step->params);
  Fulfiller<Payload> caller;
  auto answer = caller.MakePromise();
  Replay(step->note.heard, kj::mv(caller), DecodeOutcome(step->note.outcome, step->params));
  return kj::mv(answer);
}

// A choice is a step without results, which has its value in place of a checksum.
uint64_t Journals::Choose(const ActorId& actor, Id128 run, Id128 name, uint64_t fresh) {
  if (const Step* step = Find(actor, run, name, actor).second) return step->checksum.value();
  NoteDirect(actor, {run, name, actor, fresh}, EmptyResults());
  return fresh;
}

std::optional<bool> Journals::RecallOrNote(const ActorId& actor, Id128 id, Id128 name,
                                           bool choice) {
  const auto [run, step] = Find(actor, id, name, actor);
  if (step != nullptr) return step->checksum.value() != 0;
  if (run != nullptr && run->rests_since == absl::InfiniteFuture()) Choose(actor, id, name, choice);
  return std::nullopt;
}

kj::Promise<Payload> Journals::InOrder(CallOutcome&& outcome) {
  Fulfiller<Payload> caller;
  auto answer = caller.MakePromise();
  HandOut(kj::mv(caller), std::move(outcome));
  return answer;
}

void Journals::Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params) {
  const auto [run, step] = Find(caller, answer.run, answer.step, callee);
  if (step != nullptr && step->note.ask == answer.ask) {
    const bool fits = answer.outcome != Ending::kResults || run->HasRoomFor(params);
    const auto wait = IsFinal(answer) && !answer.undone ? waits_.end() : waits_.find(answer.ask);
    // After a failover, a method must hear the same refusal.
    const bool refused = !IsFinal(answer) &&
                         (step->cut || (wait != waits_.end() && !wait->second.may_ask_again)) &&
                         !answer.interrupted;
    StepNote& note = step->note;
    note.query = IsFinal(answer) && wait != waits_.end() && wait->second.ask.may_be_query &&
                 run->HasRoomForQuery(params);
    note.outcome = refused ? Ending::kError : fits ? answer.outcome : Ending::kGone;
    note.interrupted = answer.interrupted;
    note.undone |= note.outcome == Ending::kError && !answer.interrupted;
    note.heard = ++run->heard;
    if (fits && IsFinal(note)) run->bytes += (step->params = params).size_bytes();
    NoteChange(*step);
    if (answer.undone && !refused && !answer.interrupted) {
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
      HandOut(kj::mv(wait.fulfiller), DecodeOutcome(answer.outcome, params));
    }
  }
}

void Journals::HandOut(Fulfiller<Payload> fulfiller, CallOutcome&& outcome, uint32_t place) {
  heard_.emplace_hint(heard_.end(), std::piecewise_construct, std::tuple(place),
                      std::forward_as_tuple(kj::mv(fulfiller), std::move(outcome)));
  settle_next_.RequestBeforeLast();
}

void Journals::Replay(uint32_t heard, Fulfiller<Payload> fulfiller, CallOutcome&& outcome) {
  replaying_ = true;
  HandOut(kj::mv(fulfiller), std::move(outcome), log_.mutations().replay_unordered ? 0 : heard);
}

// Hands out one outcome at a time, when all that follows from the last one is done. The first
// execution needs that, too, or its tasks would interleave otherwise than in a repeat (C10).
void Journals::SettleNext() {
  replaying_ &= !heard_.empty();
  if (heard_.empty()) return;
  auto next = heard_.extract(heard_.begin());
  Settle(next.mapped().first, std::move(next.mapped().second));
  if (replaying_ || !heard_.empty()) settle_next_.RequestBeforeLast();
}

}  // namespace troupe
