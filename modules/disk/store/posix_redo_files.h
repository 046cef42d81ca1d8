// PosixRedoFiles: RedoFiles in the folder "redo" of a data directory, which this process has
// locked.
#pragma once

#include <array>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/redo_files.h"

namespace troupe {

class PosixRedoFiles final : public RedoFiles {
 public:
  explicit PosixRedoFiles(std::string directory) : directory_(std::move(directory)) {}
  ~PosixRedoFiles() override { EndJobs(); }

  void Run(Lane lane, std::function<void()> job) override;
  void EndJobs() override;
  std::string CacheId() override;
  uint64_t RoomBytes() override;
  absl::StatusOr<std::vector<std::string>> List() override;
  absl::Status Read(const std::string& name, uint64_t offset, size_t size,
                    std::string& out) override;
  absl::Status Append(const std::string& name, std::string_view bytes) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& name) override;
  absl::Status Flush(const std::string& name) override;

 private:
  struct Queue {
    std::deque<std::function<void()>> jobs;
    std::condition_variable changed;
    std::thread thread;  // The first job starts it.
  };
  void Serve(Queue& queue);
  std::string PathOf(const std::string& name) const { return directory_ + "/redo/" + name; }

  const std::string directory_;
  std::mutex mutex_;  // For all that follows. Never held while the disk is used.
  std::array<Queue, 3> lanes_;
  bool ended_ = false;
  std::string open_name_;  // The file that was last appended to.
  std::shared_ptr<OwnFd> open_;
};

}  // namespace troupe
