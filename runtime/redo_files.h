// RedoFiles: the folder of a node's redo log (actors/replication/redo_log.h), and threads that may
// wait for its disk.
//
// Whatever a function has changed survives the end of the process. It survives a loss of power only
// after Flush(). Threads: any. All functions but Run() block. Errors: ResourceExhausted if the disk
// is full, else Unavailable; each names the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

class RedoFiles {
 public:
  virtual ~RedoFiles() = default;

  // Runs `job` on the thread of the lane, after its earlier jobs. Each lane has its own thread, so
  // that a job which hangs holds up no other lane.
  enum class Lane : uint8_t { kWriting, kRevoking, kRemoving };
  virtual void Run(Lane lane, std::function<void()> job) = 0;
  virtual void EndJobs() = 0;  // Waits for the running jobs, and drops all others.

  // Returns a word that changes whenever unflushed changes may have been lost, as by a restart of
  // the computer.
  virtual std::string CacheId() = 0;
  virtual uint64_t RoomBytes() = 0;  // How much more may be written before the disk counts as full.

  virtual absl::StatusOr<std::vector<std::string>> List() = 0;
  // Appends `size` bytes of the file to `out`, or fewer if the file ends before.
  virtual absl::Status Read(const std::string& name, uint64_t offset, size_t size,
                            std::string& out) = 0;
  // Creates the file if it is missing. After an error, it may have a part of `bytes`. Only one
  // thread at a time may append.
  virtual absl::Status Append(const std::string& name, std::string_view bytes) = 0;
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  // A file that is missing is no error, here and in Flush().
  virtual absl::Status Remove(const std::string& name) = 0;
  // Flushes the contents of a file or, if `name` is empty, which files there are.
  virtual absl::Status Flush(const std::string& name) = 0;
};

}  // namespace troupe
