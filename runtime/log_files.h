// LogFiles: the files of a node's write-ahead log (actors/replication/write_ahead_log.h), and a
// thread that may wait for their disk. Files have numbers instead of names.
//
// Threads: any, but only one at a time may call Write() and Flush(). All functions but Run() block.
// Errors: ResourceExhausted if the disk is full, else Unavailable; each names the file.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

class LogFiles {
 public:
  virtual ~LogFiles() = default;

  // Runs `job` on the thread, when all earlier jobs are done and `pause` has passed after them.
  virtual void Run(std::function<void()> job, absl::Duration pause = absl::ZeroDuration()) = 0;
  virtual void Close() = 0;  // Waits for the running job, and drops all others.

  virtual absl::StatusOr<std::vector<uint64_t>> List() = 0;  // In rising order.
  // Returns the whole file. Space that was allocated in advance reads as zeros.
  virtual absl::StatusOr<std::string> Read(uint64_t file) = 0;
  // A write at offset 0 creates or truncates the file. Only such a write may use the space that is
  // reserved for when the disk is full. After an error, the file may have a part of `bytes`.
  virtual absl::Status Write(uint64_t file, uint64_t offset, std::string_view bytes) = 0;
  // Makes the file, with all that was written to it, survive a loss of power. That excludes the
  // bytes of a flush that has failed, also in another process: Linux keeps them in its cache, where
  // Read() finds them, but never writes them again.
  virtual absl::Status Flush(uint64_t file) = 0;
  // Makes the next Read() of a flushed file return what is on the disk.
  virtual absl::Status DropCache(uint64_t file) = 0;
  // Removes the files below `first`. They do not come back after a loss of power.
  virtual absl::Status RemoveBefore(uint64_t first) = 0;
};

}  // namespace troupe
