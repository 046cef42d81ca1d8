// RocksRecordStore: a RecordStore that uses a RocksDB database in a directory of its own.
//
// The first Write() creates the database if it is missing. Scan() only opens an existing database,
// and needs no room on the disk. One thread does all writes, because RocksDB makes them wait when
// its compactions fall behind.
//
// Threads: see RecordStore. The store must be destroyed before the Hosts (host.h) that call it, and
// the parent directory must stay locked as long as the store exists. Errors of Write(): FAILED,
// with the path and the disk's error.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "troupe/runtime/record_store.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {

class RecordFiles;

class RocksRecordStore final : public RecordStore {
 public:
  // `path`: the store's own directory. `memory_bytes`: see DiskAt().
  explicit RocksRecordStore(std::string path, uint64_t memory_bytes = 0);
  ~RocksRecordStore() noexcept(false) override;
  // Finishes the waiting writes, and makes running scans stop early. It is safe to call Write() and
  // Scan() afterwards, as unfinished background work may do, but these calls fail.
  void Close() override;

  kj::Promise<void> Write(Host& host, std::vector<RecordChange> changes) override;
  kj::Promise<void> Flush(Host& host) override;
  kj::Promise<void> Clear(Host& host) override;
  kj::Promise<void> Rebuild(Host& host, Keep keep, std::string gap_prefix) override;
  kj::Promise<void> Release(Host& host, OldFiles old_files) override;
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max = SIZE_MAX) override;
  absl::Status ScanBackwards(std::string_view begin, std::string_view end, const Show& show,
                             size_t bytes_max) override;
  std::shared_ptr<RecordReader> Snapshot() override;
  DiskRoom room() override { return room_; }
  uint64_t room_bytes() const override;
  absl::Status damage() const override;

 private:
  struct Job;
  class Waiter;
  // After a write has failed, only one that replaces the store is tried.
  enum class Kind : uint8_t { kChange, kReplace };
  kj::Promise<void> Add(Host& host, Kind kind, std::function<absl::Status(RecordFiles&)> work);
  void Run();
  std::shared_ptr<Job> TakeJob();
  // Waits until it is time to check for free space again. Returns false when the store is being
  // closed.
  bool WaitForRoom();

  const std::shared_ptr<RecordFiles> files_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::shared_ptr<Job>> waiting_;
  bool ended_ = false;
  std::atomic<DiskRoom> room_ = DiskRoom::kEnough;
  // These are used only on the thread writer_.
  std::chrono::steady_clock::time_point looked_ = {};
  std::chrono::steady_clock::time_point aged_ = std::chrono::steady_clock::now();
  absl::Status failed_;  // The error of the first write that failed. All later ones get it, too.
  std::thread writer_{ThreadOwner::Inherit([this] { Run(); })};  // Must stay last.
};

}  // namespace troupe
