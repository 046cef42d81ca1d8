// The crash handler: when the process gets a fatal signal, says whose code has caused it.
//
// The handler stops all other threads, so that nothing is replicated after the fault. It sends a
// CrashNote to other nodes and writes it to a file. The note blames the actor's code that was
// running. If none was, or the fault is in the allocator, it lists suspects instead. It logs the
// cause with a stack trace, calls the handler that was installed before, and ends the process by
// the same signal. A call of exit() or _exit() by an actor counts as a crash, too. A
// broken invariant (runtime/invariant.h) is blamed on nobody, and has no suspects.
//
// There is one handler for the whole process. Call these functions on one thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/runtime/crash_note.h"

namespace troupe {

// Installs the handler. `node` is the name in the log. `note_path` is the file for the note, or
// empty. Returns the note that an earlier process has left in this file.
std::optional<CrashNote> InstallCrashHandler(const std::string& node, const std::string& note_path);

// Sets the note that the handler completes, and the addresses to which it sends the note.
void SetCrashNote(const CrashNote& note, const std::vector<std::string>& addresses);
void EraseCrashNoteFile();

// Lets the handler read the runs of the calling thread's event loop, until they are hidden again.
// For any thread.
void ShowRunsToCrashHandler(const RecentRuns& runs);
void HideRunsFromCrashHandler(const RecentRuns& runs);

// Ends the process as if `code` had aborted on the other thread `thread`. For any thread.
[[noreturn]] void CrashThread(int thread, const UserCode& code, const char* cause);

}  // namespace troupe
