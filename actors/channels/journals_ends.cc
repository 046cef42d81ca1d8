// Journals: decides what stays of a journal when its run ends, fails or rests (docs/channels.md
// C13).
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/names/actor_name.h"

namespace troupe {
namespace {

// Some runs never go on. So those that have rested for so long share this part of the memory.
constexpr absl::Duration kRunIsOldAfter = absl::Hours(1);
constexpr uint64_t kMemoryPerByteOfOldRuns = 32;
constexpr size_t kStepBytes = 512;  // With its entry in the log, and without its outcome.
constexpr absl::Duration kExpireRunsEvery = absl::Minutes(10);
constexpr uint32_t kOwnFailuresInOrderMax = 10;

}  // namespace

bool Journals::Step::HasPassingError() const {
  if (note.scope != ScopeState::kNone) return false;
  if (note.timed_out != 0 || note.turned_away) return true;
  return note.outcome == Ending::kError && MayBeMadeAnew() &&
         IsPassing(std::get<kj::Exception>(DecodeOutcome(note.outcome, params)));
}

bool Journals::Step::HasFailedForGood() const {
  return note.scope == ScopeState::kFailed ||
         (note.outcome == Ending::kError && !HasPassingError());
}

void Journals::SetReplays(Runs::value_type& run, bool replays) {
  if (std::exchange(run.second.replays, replays) == replays) return;
  const ActorId& actor = run.first.second;
  replays ? replayers_.insert(actor) : replayers_.erase(replayers_.find(actor));
}

void Journals::Forget(Runs::iterator run) {
  for (auto& [name, step] : run->second.steps) Drop(run->second, step);
  SetReplays(*run, false);
  runs_.erase(run);
}

void Journals::ForgetIfUndone(const ActorId& actor, Id128 id) {
  const auto run = runs_.find({id, actor});
  const auto undone = [](const auto& named) {
    return named.second.note.query || (named.second.note.undone && IsFinal(named.second.note));
  };
  if (run != runs_.end() && std::ranges::all_of(run->second.steps, undone)) Forget(run);
}

// Failing the method would undo its own changes, but not those of the call.
void Journals::ReportLeftOut(const Runs::value_type& run) {
  const ActorId& actor = run.first.second;
  for (const auto& [name, step] : run.second.steps) {
    if (!step.left_out || step.MayBeMadeAnew() || step.note.outcome == Ending::kRefusal ||
        step.note.scope != ScopeState::kNone || name.second == actor)
      continue;
    return host_.log().Warning(
        "a method that ran again has left out a call, whose effect stays",
        {{"actor", NameOf(actor, &owner_.map())}, {"to", NameOf(name.second, &owner_.map())}});
  }
}

// A method that has failed by itself would fail again if it went the same way. Even the order can
// make it fail, above all if a sleep is its time-out.
void Journals::End(const ActorId& actor, Id128 id, Attempt attempt) {
  const auto found = runs_.find(NameView{id, actor});
  if (found == runs_.end()) return;
  if (attempt == Attempt::kLast) ReportLeftOut(*found);
  if (attempt <= Attempt::kAbandoned || log_.mutations().attempt_forgotten) return Forget(found);
  Run& run = found->second;
  run.rests_since = host_.clock().Now();
  Keep keep = attempt == Attempt::kHindered ? Keep::kFailures : Keep::kOrder;
  for (auto& [name, step] : run.steps) {
    if (step.IsDue(run.rests_since + kRefusedCallWaits)) NoteChange(step);
    if (step.note.scope == ScopeState::kFailed) keep = std::max(keep, Keep::kReads);
    if (step.HasPassingError()) keep = Keep::kFailures;
  }
  // After its own error, a method may read that a call is made already, and rightly omit it.
  for (auto& [name, step] : run.steps) step.left_out = keep == Keep::kFailures;
  if (keep == Keep::kOrder && (run.has_slept || ++run.own_failures > kOwnFailuresInOrderMax))
    keep = Keep::kEffects;
  Prune(found, log_.mutations().attempt_reads_anew ? Keep::kEffects : keep);
}

// Forgets the steps that may be made anew, except for some on which the run's effects may depend.
void Journals::Prune(Runs::iterator named, Keep keep) {
  Run& run = named->second;
  uint32_t end_of_effects = 0;                 // The first place on which none of them can depend.
  std::map<ActorId, uint32_t> end_of_changes;  // The same for each called actor.
  for (const auto& [name, step] : run.steps) {
    const StepNote& note = step.note;
    if (keep == Keep::kEffects || note.undone || note.outcome == Ending::kRefusal) continue;
    const uint32_t end = 1 + (IsFinal(note) ? note.heard : run.heard);
    end_of_effects = std::max(end_of_effects, end);
    if (keep >= Keep::kReads && name.second != named->first.second)
      end_of_changes[name.second] = std::max(end_of_changes[name.second], end);
  }
  bool has_queries = false;
  run.last_kept_read = 0;
  for (auto at = run.steps.begin(); at != run.steps.end();) {
    Step& step = at->second;
    StepNote& note = step.note;
    const bool is_cause = (note.timed_out != 0 ? note.timed_out : note.heard) < end_of_effects;
    const bool is_dealt_with = note.scope == ScopeState::kReplays ||
                               (keep == Keep::kFailures && is_cause && step.HasFailedForGood());
    if (note.query && IsFinal(note) && is_cause && !step.HasPassingError()) {
      has_queries = true;
      const bool would_see_own_change = note.heard < end_of_changes[at->first.second];
      if (!would_see_own_change && !std::exchange(note.stale, true)) NoteChange(step);
      if (!note.stale) run.last_kept_read = std::max(run.last_kept_read, note.heard);
    } else if (step.MayBeMadeAnew() && !is_dealt_with) {
      Drop(run, step);
      at = run.steps.erase(at);
      continue;
    }
    step.cut = false;
    if (!is_dealt_with && std::exchange(note.timed_out, 0) != 0) NoteChange(step);
    ++at;
  }
  SetReplays(*named, has_queries);
  if (run.steps.empty()) runs_.erase(named);
}

std::pair<Journals::Run*, Journals::Step*> Journals::FindByOwnId(ActorView actor, Id128 id,
                                                                 Id128 step) {
  const auto run = runs_.find(NameView{id, actor});
  if (run == runs_.end()) return {};
  const auto at = run->second.steps.lower_bound({step, {}});
  if (at == run->second.steps.end() || at->first.first != step) return {};
  return {&run->second, &at->second};
}

void Journals::NoteUndone(const ActorId& actor, Id128 id, Id128 name, const kj::Exception& why) {
  const auto [run, step] = FindByOwnId(actor, id, name);
  if (step == nullptr) return;
  const bool was_undone = std::exchange(step->note.undone, true);
  // The scope's id is a choice. Prune() must keep it only with all that the scope has heard.
  if (!was_undone && ActorId(step->callee) == actor) step->note.heard = run->heard;
  step->note.turned_away = IsPassing(why);
  step->note.scope = step->note.turned_away ? ScopeState::kNone : ScopeState::kFailed;
  Enlist(*step);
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
      Forget(runs_.find(name));
    }
  }
  if (early == 0) return;
  host_.log().Warning("no room for old journals: if their methods run again, so do their calls",
                      {{"forgotten", early}});
}

}  // namespace troupe
