// Identifies this process, and notices when another process on the same machine ends. Uses a
// pidfd.
//
// Source: pidfd_open(2), proc_pid_stat(5).
#pragma once

#include <optional>

#include "kj/async.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/os/uv_event_port.h"

namespace troupe {

// Returns the identity of this process. Fields that cannot be read stay zero. Then other nodes
// cannot watch this process.
ProcessIdentity OwnProcess();

// Returns a promise that resolves, on the event loop of `port`, when `process` has ended. Returns
// nullopt if the process has already ended or cannot be watched (see Machine::WatchExit()).
std::optional<kj::Promise<void>> WatchProcessExit(UvEventPort& port,
                                                  const ProcessIdentity& process);

}  // namespace troupe
