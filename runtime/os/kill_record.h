// KillRecord: counts the processes of a node that were killed, in a file of the data directory.
//
// A killed process can tell nobody, and its supervisor starts the next one within a second. So each
// process marks the file when it starts, and removes the mark when it ends by itself. The file only
// serves monitoring: it is never flushed, and all errors are ignored.
//
// The constructor and the destructor block. CountRecent() may be called on any thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {

class KillRecord {
 public:
  // A process that has crashed also leaves its mark, but has been reported by its crash note.
  enum class LastEnd : uint8_t { kUnknown, kCrash };

  // The caller must hold the lock of the data directory while this object exists.
  KillRecord(const std::string& path, LastEnd last_end, absl::Time now);
  ~KillRecord();
  KillRecord(const KillRecord&) = delete;
  KillRecord& operator=(const KillRecord&) = delete;

  // Returns how many kills were noticed in the hour before `now`, but at most 63.
  uint32_t CountRecent(absl::Time now) const;

 private:
  void Write() const;

  // The file has a fixed size, so that it can be overwritten on a full disk.
  struct Contents {
    uint64_t mark = 0;
    std::array<int64_t, 63> kills = {};  // In seconds since 1970, the newest first.
  } contents_;
  const OwnFd file_;
};

}  // namespace troupe
