// WaitingWork: what the actors of a backup will do by themselves once they may run.
//
// Reads the backup, and needs no cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/rows.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

struct WaitingWork {
  static constexpr size_t kWorkflowsNamedMax = 100;

  uint64_t overdue_reminders = 0;
  uint64_t open_workflows = 0;
  uint64_t ended_workflows = 0;
  std::vector<std::string> workflow_names = {};  // Of the first open ones, such as `"17" (stuck)`.
  uint64_t timeouts = 0;        // Sleeps of workflows, and their waits for signals, that are over.
  uint64_t open_requests = 0;   // Requests and offloads of workflows that have no answer yet.
  uint64_t noted_requests = 0;  // Requests that workflows send if they compensate.
  uint64_t open_methods = 0;    // That will be replayed.
  uint64_t expiries = 0;        // Idle actors whose time was up when the backup was made.
  uint64_t other_wakes = 0;     // Actors that are due, and have rows that no reader has explained.
  uint64_t unreadable = 0;      // Actors whose rows a reader has found malformed.
};

// How a module counts the work in the rows of one actor, at the time `now`.
struct WorkReader {
  std::function<void(Rows rows, absl::Time now, WaitingWork& out)> count;
  Rows::IsSound is_sound = nullptr;
};
using WorkReaders = std::map<TableId, WorkReader>;

// Counts the work of the actors for which `is_chosen` is true.
WaitingWork CountWaitingWork(const StoredBackup& backup, const WorkReaders& readers, absl::Time now,
                             const std::function<bool(const ActorId&)>& is_chosen);

// Returns when an actor that `backup` has as last used at `used` counts as last used, if it is
// restored at `now`. It is then as long idle as it was when the backup was made.
absl::Time LastUseAfterRestore(const BackupInfo& backup, absl::Time used, absl::Time now);

}  // namespace troupe
