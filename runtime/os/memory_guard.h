// MemoryGuard: ends the process just before the kernel would, if one piece of an actor's code is
// using up the memory (docs/protocol.md P8.2). The kernel's kill blames nobody, so the same call
// would go on to kill each node in turn.
//
// Has a thread of its own, because a loop can take a gigabyte between two looks of the watchdog.
// The less memory is left, the more often the thread looks. Needs the crash handler.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <thread>

#include "absl/synchronization/notification.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

class MemoryGuard {
 public:
  // `statm` is for PrivateMemory(), and stays open as long as the guard lives.
  MemoryGuard(int statm, uint64_t limit_bytes);
  ~MemoryGuard();

  void SetLimit(uint64_t bytes) { limit_bytes_ = bytes; }

 private:
  struct Suspect {
    UserCode code;
    int64_t page_faults = 0;  // Of the thread, at the last look.
    double taken_bytes = 0;
    int looks_since_seen = 0;
  };

  void Watch();
  void Look(double used_bytes, double growth_bytes, int64_t new_page_faults);

  const int statm_;
  std::atomic<uint64_t> limit_bytes_;
  std::map<int, Suspect> suspects_;  // The code in which each thread was last seen.
  absl::Notification stop_;
  std::thread thread_;
};

}  // namespace troupe
