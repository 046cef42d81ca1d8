#include "troupe/actors/worker/worker_status.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {

std::vector<std::string> WorkerStatus::Notices() const {
  std::vector<std::string> notices;
  if (losses.count > 0) {
    notices.push_back(absl::StrCat(losses.count,
                                   " shards have records that are damaged on all running nodes: ",
                                   absl::StrJoin(losses.examples, "; "),
                                   losses.count > losses.examples.size() ? "; and more" : "",
                                   ". Their calls fail: see `troupe salvage`"));
  } else if (damaged > 0) {
    notices.push_back(absl::StrCat(
        damaged, " of its replicas are damaged, and wait for their repair from other nodes"));
  }
  if (set_back > 0) {
    notices.push_back(absl::StrCat(
        "answered calls of ", set_back,
        " shards are lost, because they went on from disks that lacked confirmed changes; its log "
        "names the shards, and its next restart ends this notice"));
  }
  if (longest_wait.time >= kLongWait) {
    notices.push_back(absl::StrCat("a call has waited ",
                                   absl::ToInt64Milliseconds(longest_wait.time), " ms ",
                                   longest_wait.where));
  }
  if (!stuck_letters.empty()) notices.push_back(stuck_letters);
  for (const auto& [what, tally] : failing) {
    notices.push_back(absl::StrCat(what, " keeps failing, and is retried: ", tally.count,
                                   ", such as at ", tally.examples.front()));
  }
  if (refused_lately > 0) {
    notices.push_back(absl::StrCat(
        "calls that were refused or missed their deadlines in the last 2 s: ", refused_lately));
  }
  if (closed > 0) {
    notices.push_back(absl::StrCat(
        closed,
        " shards are closed until `troupe restore` is done; if it was interrupted, run it again"));
  }
  if (unchecked > 0) {
    notices.push_back(absl::StrCat(
        unchecked,
        " shards were read from its disk, and wait to be compared with another replica: start ",
        absl::StrJoin(awaited, ", "), ", on an empty data directory if the disk is lost"));
  }
  if (restoring > 0) {
    notices.push_back(absl::StrCat("it is still reading ", restoring, " shards from its disk"));
  }
  return notices;
}

Tally& WorkerStatus::FailingOf(const std::string& what) {
  return failing[failing.size() < kFailingShown || failing.contains(what) ? what : "other work"];
}

void WorkerStatus::Add(const WorkerStatus& more) {
  if (more.longest_wait.time > longest_wait.time) longest_wait = more.longest_wait;
  if (stuck_letters.empty()) stuck_letters = more.stuck_letters;
  refused_lately += more.refused_lately;
  activations += more.activations;
  stored_actors += more.stored_actors;
  serving += more.serving;
  restoring += more.restoring;
  damaged += more.damaged;
  whole_nowhere += more.whole_nowhere;
  losses.Add(more.losses);
  closed += more.closed;
  unchecked += more.unchecked;
  awaited.insert(more.awaited.begin(), more.awaited.end());
  set_back += more.set_back;
  answered += more.answered;
  suspended += more.suspended;
  for (const auto& actor : more.suspended_actors) {
    if (suspended_actors.size() < kSuspendedShown) suspended_actors.push_back(actor);
  }
  stalled.insert(stalled.end(), more.stalled.begin(), more.stalled.end());
  blocked += more.blocked;
  slow.insert(more.slow.begin(), more.slow.end());
  paused_runs.Add(more.paused_runs);
  dead_letters.Add(more.dead_letters);
  for (const auto& [what, tally] : more.failing) FailingOf(what).Add(tally);
  last_backup = std::max(last_backup, more.last_backup);
  told_waiting += more.told_waiting;
  told_failures += more.told_failures;
  AddToTop(more.top, top);
  for (const LongTurn& turn : more.long_turns) {
    if (long_turns.size() < kLongTurnsShown) long_turns.push_back(turn);
  }
  for (const auto& [method, figures] : more.calls) calls[method].Add(figures);
  new_dead_letters += more.new_dead_letters;
  failovers += more.failovers;
  flushes.Add(more.flushes);
}

}  // namespace troupe
