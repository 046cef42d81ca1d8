// Lets the disk's threads wait out a shortage of file descriptors.
//
// The node keeps descriptors in reserve, but the program around it can use them up, and then often
// on all nodes at once. A failed write would end each of them. A write that waits only looks like a
// slow disk, which the cluster knows how to handle.
#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "troupe/runtime/os/posix.h"

namespace rocksdb {
class Env;
}

namespace troupe {

// Calls `open` again while it returns false with `errno` at EMFILE or ENFILE, and leaves `errno` as
// the last call has set it. Blocks for at most ten seconds: a shortage that lasts is likely a leak,
// which only a restart cures.
void WaitingForDescriptors(absl::FunctionRef<bool()> open);

// Like open(2) with O_CLOEXEC, and waits in this way. A new file is only for its owner.
OwnFd OpenWaiting(const std::string& path, int flags);

// Returns RocksDB's default environment, except that it opens files in this way. It lives for ever.
rocksdb::Env* EnvThatWaitsForDescriptors();

}  // namespace troupe
