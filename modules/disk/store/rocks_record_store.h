// RocksRecordStore: a RecordStore that uses a RocksDB database in a directory of its own.
//
// The first Write() starts a thread, and creates the database if it is missing. Scan() only opens
// an existing database. One thread writes all waiting changes as one RocksDB batch, up to
// kBatchBytesMax, and waits for the disk once per batch.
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
#include "troupe/runtime/disk_room.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

class RecordFiles;

class RocksRecordStore final : public RecordStore, public DiskRoom {
 public:
  // `path`: the store's own directory. `on_full`: called on the scanning thread when a Scan() has
  // to wait for free disk space, and again every ten seconds while it waits.
  explicit RocksRecordStore(
      std::string path, std::function<void()> on_full = [] {}, uint64_t memory_bytes = 0);
  ~RocksRecordStore() noexcept(false) override;
  // Finishes the waiting writes, and makes running scans stop early. It is safe to call Write() and
  // Scan() afterwards, as unfinished background work may do, but these calls fail.
  void Close() override;

  kj::Promise<void> Write(Host& host, std::vector<RecordChange> changes) override;
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max = SIZE_MAX) override;
  std::shared_ptr<RecordReader> Snapshot() override;
  bool IsFull() const override { return full_; }
  absl::Duration Unfinished() const override;

 private:
  // The size limit of a batch, because a large batch delays all writes after it. A single write may
  // be larger.
  static constexpr size_t kBatchBytesMax = 16 * 1024 * 1024;

  struct Job;
  class Waiter;
  using Jobs = std::vector<std::shared_ptr<Job>>;
  void Run();
  void AgeFiles();
  Jobs TakeBatch();
  void WriteBatch(const Jobs& jobs);
  // Waits until it is time to check for free space again. Returns false when the store is being
  // closed.
  bool WaitForRoom();
  static void Resolve(const Jobs& jobs, const absl::Status& status);

  const std::shared_ptr<RecordFiles> files_;
  std::chrono::steady_clock::time_point aged_ = std::chrono::steady_clock::now();  // Of writer_.
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::shared_ptr<Job>> waiting_;
  bool ended_ = false;
  std::atomic<bool> full_ = false;
  const std::function<void()> on_full_;
  // The time at which the current write began; zero if no write is under way.
  std::atomic<std::chrono::steady_clock::time_point> writes_since_{};
  // This thread does all writes. The first Write() starts it.
  std::thread writer_;
  // The error of the first write that failed, if any. All later writes fail with the same error.
  // Used only on the thread writer_.
  absl::Status failed_;
};

}  // namespace troupe
