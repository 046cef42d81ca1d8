// Journals: decides what stays of a journal when its run ends, fails or rests (docs/channels.md
// C13).
#include "troupe/actors/channels/journals.h"

namespace troupe {
namespace {

// Some runs never go on. So those that have rested for so long share this part of the memory.
constexpr absl::Duration kRunIsOldAfter = absl::Hours(1);
constexpr uint64_t kMemoryPerByteOfOldRuns = 32;
constexpr size_t kStepBytes = 512;  // With its entry in the log, and without its outcome.
constexpr absl::Duration kExpireRunsEvery = absl::Minutes(10);

}  // namespace

bool Journals::Step::HasPassingError() const {
  if (note.timed_out != 0 || note.turned_away) return true;
  return note.outcome == Ending::kError && MayBeMadeAnew() &&
         IsPassing(std::get<kj::Exception>(DecodeOutcome(note.outcome, params)));
}

void Journals::SetReplays(Runs::value_type& run, bool replays) {
  if (std::exchange(run.second.replays, replays) == replays) return;
  const ActorId& actor = run.first.second;
  replays ? replayers_.insert(actor) : replayers_.erase(replayers_.find(actor));
}

void Journals::Forget(const ActorId& actor, Id128 run) {
  const auto found = runs_.find(NameView{run, actor});
  if (found == runs_.end()) return;
  for (auto& [name, step] : found->second.steps) Drop(found->second, step);
  SetReplays(*found, false);
  runs_.erase(found);
}

void Journals::ForgetIfUndone(const ActorId& actor, Id128 id) {
  const auto run = runs_.find({id, actor});
  const auto undone = [](const auto& named) {
    return named.second.note.query || (named.second.note.undone && IsFinal(named.second.note));
  };
  if (run != runs_.end() && std::ranges::all_of(run->second.steps, undone)) Forget(actor, id);
}

void Journals::Suspend(const ActorId& actor, Id128 id, Cause cause) {
  const auto found = runs_.find({id, actor});
  if (found == runs_.end()) return;
  Run& run = found->second;
  run.rests_since = host_.clock().Now();
  for (auto& [name, step] : run.steps) {
    if (step.IsDue(run.rests_since + kRefusedCallWaits)) NoteChange(step);
    if (step.HasPassingError()) cause = Cause::kHindered;
  }
  Prune(found, log_.mutations().attempt_reads_anew ? Cause::kAny : cause);
}

void Journals::ForgetUndone(const ActorId& actor, Id128 id) {
  if (const auto run = runs_.find({id, actor}); run != runs_.end()) Prune(run, Cause::kAny);
}

// Forgets the steps that may be made anew. Only a hindered run keeps the queries that came before
// its effects: any other would fail again if it went the same way.
void Journals::Prune(Runs::iterator named, Cause cause) {
  Run& run = named->second;
  uint32_t end_of_effects = 0;                 // The first place on which none of them can depend.
  std::map<ActorId, uint32_t> end_of_changes;  // The same for each called actor.
  for (const auto& [name, step] : run.steps) {
    const StepNote& note = step.note;
    if (cause != Cause::kHindered || note.undone || note.outcome == Ending::kRefusal) continue;
    const uint32_t end = 1 + (IsFinal(note) ? note.heard : run.heard);
    end_of_effects = std::max(end_of_effects, end);
    if (name.second != named->first.second)
      end_of_changes[name.second] = std::max(end_of_changes[name.second], end);
  }
  bool has_queries = false;
  run.last_kept_read = 0;
  for (auto at = run.steps.begin(); at != run.steps.end();) {
    Step& step = at->second;
    StepNote& note = step.note;
    if (note.query && IsFinal(note) && note.heard < end_of_effects && !step.HasPassingError()) {
      has_queries = true;
      const bool would_see_own_change = note.heard < end_of_changes[at->first.second];
      if (!would_see_own_change && !std::exchange(note.stale, true)) NoteChange(step);
      if (!note.stale) run.last_kept_read = std::max(run.last_kept_read, note.heard);
    } else if (step.MayBeMadeAnew()) {
      Drop(run, step);
      at = run.steps.erase(at);
      continue;
    }
    step.cut = false;
    if (std::exchange(note.timed_out, 0) != 0) NoteChange(step);
    ++at;
  }
  SetReplays(*named, has_queries);
  if (run.steps.empty()) runs_.erase(named);
}

void Journals::NoteUndone(const ActorId& actor, Id128 id, Id128 step, Cause cause) {
  const auto run = runs_.find({id, actor});
  if (run == runs_.end()) return;
  const auto at = run->second.steps.lower_bound({step, {}});
  if (at == run->second.steps.end() || at->first.first != step) return;
  at->second.note.undone = true;
  at->second.note.turned_away = cause == Cause::kHindered;
}

void Journals::ExpireRuns(absl::Time now) {
  next_expiry_ = now + kExpireRunsEvery;
  std::multimap<absl::Duration, const Runs::value_type*> by_rest;
  for (auto& named : runs_) {
    absl::Time& since = named.second.rests_since;
    if (since < now && owner_.CannotRun(named.first.second)) since = now;
    if (now - since >= kRunIsOldAfter) by_rest.emplace(now - since, &named);
  }
  const uint64_t memory = owner_.MemoryLimitBytes();
  uint64_t room =
      memory == 0 ? UINT64_MAX : memory / kMemoryPerByteOfOldRuns / owner_.map().shards.size();
  size_t early = 0;
  for (const auto& [rest, named] : by_rest) {
    const auto& [name, run] = *named;
    const size_t bytes = run.bytes + run.steps.size() * kStepBytes;
    const bool due =
        std::ranges::all_of(run.steps, [now](auto& step) { return step.second.IsDue(now); });
    if (!due && bytes <= room) {
      room -= bytes;
    } else {
      early += !due;
      Forget(name.second, name.first);
    }
  }
  if (early == 0) return;
  host_.log().Warning("no room for old journals: if their methods run again, so do their calls",
                      {{"forgotten", early}});
}

}  // namespace troupe
