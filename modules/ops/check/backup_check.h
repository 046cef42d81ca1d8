// CheckBackup(): implements --check-backup, by which a new build finds out whether it can take over
// the actors of a cluster (README.md, U1; docs/guide/updates.md).
//
// The user's code runs in a child process. If that crashes, blocks or eats memory, the parent
// reports the item that was being checked, and starts another child for the rest.
//
// Blocks, and forks. The calling thread must have no event loop.
#pragma once

#include "troupe/actors/program/settings.h"
#include "troupe/actors/registry.h"

namespace troupe {

inline constexpr char kCheckBackupSetting[] = "check-backup";

// Prints its findings to the standard output. Returns the exit code: 0 if the build fits, 1 if it
// does not, and 2 if the backup could not be checked.
int CheckBackup(const Settings& settings, Registry registry);

}  // namespace troupe
