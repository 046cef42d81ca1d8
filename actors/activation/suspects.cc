#include "troupe/actors/activation/suspects.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/crash_note.h"

namespace troupe {

namespace {

// The time between two first trials. A run is retried only if its node has crashed before its
// changes were replicated, which takes about this long. If the crash comes later and names the next
// suspect, that innocent one will pass its second trial. A full list of suspects passes one worker
// in 1.4 s.
constexpr absl::Duration kFirstTrialTakes = absl::Milliseconds(5);
// No other trial begins within this time of a second trial, so a crash can name no other suspect.
constexpr absl::Duration kSecondTrialApart = RecentRuns::kKeptFor;
// Reads, reminders and timers have no id by which the run before the crash could be told from later
// ones. So all their runs are trials for this time.
constexpr absl::Duration kTrialsWithoutIdTake = absl::Seconds(1);
// How long a run stays suspected. Its caller retries within this time after a failover.
constexpr absl::Duration kSuspectedFor = absl::Minutes(1);
// While two crashed nodes are missing, a second trial would probably cost a third. It waits for
// them, but not for ever, because it holds up its actor.
constexpr absl::Duration kSecondTrialWaitsMax = absl::Seconds(30);
constexpr absl::Duration kAskForRepairEvery = absl::Milliseconds(50);

}  // namespace

void Suspects::OnMap(absl::Time now, absl::Time wall_now, SharedMap map, Boot self) {
  map_ = std::move(map);
  self_ = self;
  const std::set<Boot> before = std::exchange(in_map_, {});
  const bool had_expired = empty();
  unrepaired_in_map_ = 0;
  for (const Bug& bug : map_->bugs) {
    if (!bug.is_crash()) continue;
    const bool was_heard = only_heard_.erase(bug.boot) > 0;
    if (!bug.IsRecentCrash(wall_now) || !MayHaveBug(bug, build_, self_)) continue;
    in_map_.insert(bug.boot);
    unrepaired_in_map_ += !bug.repaired;
    const bool is_new = !was_heard && !before.contains(bug.boot);
    if (is_new) NoteNewCrash(now);
    // Until the repair, a suspect's shard may have had no primary at which it could be retried.
    if (!is_new && !was_heard && bug.repaired) continue;
    if (is_new || had_expired) Add(bug);
    expiry_ = now + kSuspectedFor;
  }
}

void Suspects::OnCrash(absl::Time now, const Bug& bug) {
  if (map_ == nullptr) return;
  const auto same = [&bug](const Bug& known) { return known.boot == bug.boot && known.is_crash(); };
  if (std::ranges::any_of(map_->bugs, same) || !only_heard_.insert(bug.boot).second) return;
  NoteNewCrash(now);
  expiry_ = now + kSuspectedFor;
  Add(bug);
}

void Suspects::NoteNewCrash(absl::Time now) {
  last_crash_ = now;
  next_second_trial_ = now + kSecondTrialApart;
}

void Suspects::Add(const Bug& crash) {
  if (crash.is_proven()) return;
  for (const uint32_t fingerprint : crash.suspects)
    by_fingerprint_[fingerprint].first_trial.clear();
  if (crash.blame == CrashBlame::kNobody) return;
  Suspect& named = by_fingerprint_[UserCode::Fingerprint(
      ActorKeyHash({crash.type, crash.key}), {.call = crash.call, .caller = crash.caller})];
  named.named_in.insert(crash.place);
  named.naming = ++namings_;
  named.first_trial.clear();
}

void Suspects::Tick(absl::Time now) {
  if (empty() || now < expiry_) return;
  by_fingerprint_.clear();
  runs_.EndAllTrials();
}

bool Suspects::IsAcquitted(absl::Time now, const Suspect& suspect, const UserCode& code) const {
  const auto first = suspect.first_trial.find(std::string_view(code.occasion().place));
  return first != suspect.first_trial.end() && now >= first->second + kTrialsWithoutIdTake;
}

// A crash on one thread may come from a trial on another. So the workers keep second trials apart
// without talking to each other: the suspect that was named last goes first.
absl::Time Suspects::SecondTrialOf(const Suspect& suspect) const {
  constexpr uint64_t kPlacesInLine = 3;
  return next_second_trial_ +
         std::min(namings_ - suspect.naming, kPlacesInLine) * kSecondTrialApart;
}

std::optional<absl::Time> Suspects::Admit(absl::Time now, const UserCode& code) {
  const auto found = by_fingerprint_.find(code.fingerprint());
  if (found == by_fingerprint_.end()) return std::nullopt;
  Suspect& suspect = found->second;
  if (IsAcquitted(now, suspect, code)) {
    runs_.EndTrial(code);
    return std::nullopt;
  }
  const UserCode::Occasion& occasion = code.occasion();
  const bool second = suspect.named_in.contains(
      std::string_view(occasion.place).substr(0, CrashNote::kPlaceBytesMax));

  const size_t unrepaired = unrepaired_in_map_ + only_heard_.size();
  const absl::Duration wait =
      second && unrepaired >= 2 ? kSecondTrialWaitsMax : WaitForRepair(*map_, self_);
  if (unrepaired > 0 && now < last_crash_ + wait) {
    // First trials go first after the repair, so that they need not wait through another crash.
    next_second_trial_ = now + kSecondTrialApart;
    return now + kAskForRepairEvery;
  }
  const absl::Time next = second ? SecondTrialOf(suspect) : next_first_trial_;
  if (now < next) return next;

  next_first_trial_ = now + (second ? kSecondTrialApart : kFirstTrialTakes);
  next_second_trial_ = now + kSecondTrialApart;
  if (occasion.call == 0 || occasion.caller == Caller::kAnonymous)
    suspect.first_trial.try_emplace(occasion.place, now);
  runs_.BeginTrial(code);
  return std::nullopt;
}

}  // namespace troupe
