// PosixLogFiles: LogFiles in the folder "log" of a data directory, which this process has locked.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "troupe/runtime/log_files.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {

class PosixLogFiles final : public LogFiles {
 public:
  explicit PosixLogFiles(std::string directory) : directory_(std::move(directory)) {}
  ~PosixLogFiles() override { Close(); }

  void Run(std::function<void()> job, absl::Duration pause) override;
  void Close() override;
  absl::StatusOr<std::vector<uint64_t>> List() override;
  absl::StatusOr<std::string> Read(uint64_t file) override;
  absl::Status Write(uint64_t file, uint64_t offset, std::string_view bytes) override;
  absl::Status Flush(uint64_t file) override;
  absl::Status DropCache(uint64_t file) override;
  absl::Status RemoveBefore(uint64_t first) override;

 private:
  void Serve();
  std::string PathOf(uint64_t file) const;
  absl::Status Open(uint64_t file, int flags);
  absl::Status Allocate(uint64_t end);
  absl::Status CutOff(uint64_t end);

  const std::string directory_;
  const std::string folder_ = directory_ + "/log";

  // The file that was last written or flushed.
  OwnFd open_;
  uint64_t open_file_ = 0;
  uint64_t allocated_bytes_ = 0;
  bool name_is_flushed_ = false;

  std::atomic<uint64_t> unreadable_file_ = 0;  // The last file in which Read() has skipped a page.

  std::mutex mutex_;  // For all that follows. Never held while the disk is used.
  std::condition_variable changed_;
  std::deque<std::pair<std::function<void()>, absl::Duration>> jobs_;
  bool closed_ = false;
  std::thread thread_;  // The first job starts it.
};

}  // namespace troupe
