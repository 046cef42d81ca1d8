// WorkerDisk: reads and writes the durable copies of one worker. All that they write in one round
// of the event loop is one write of the RecordStore.
//
// For one event loop only. If an operation fails, the process ends, because it is not known what is
// on the disk. Its promise then never resolves.
#pragma once

#include <deque>
#include <list>
#include <vector>

#include "troupe/actors/node/worker_self.h"
#include "troupe/actors/replication/shard_journal.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class WorkerDisk {
 public:
  // Gets DiskWrite::number when that write would survive a loss of power.
  using OnWritten = kj::Function<void(absl::Time now, ShardId shard, uint64_t number)>;
  WorkerDisk(WorkerSelf& self, OnWritten written) : self_(self), written_(kj::mv(written)) {}

  // Reads a few shards at a time, and passes each to its `begin`.
  kj::Promise<void> Restore(ShardId shard, kj::Function<kj::Promise<void>(RestoredCopy&&)> begin);
  void Write(ShardId shard, const DiskWrite& write);
  using OnRead = kj::Function<void(const ReadImages& read)>;
  void Read(ShardId shard, DiskRead read, OnRead then);
  kj::Promise<void> Erase(ShardId shard);  // Resolves after all earlier writes were reported.
  // Images that can wait should do so while this is true. On their way to the disk they are copied
  // three times, and many shards may have them at once.
  bool WritesManyImages() const { return unwritten_image_bytes_ > 1 << 20; }
  size_t open_reads() const { return open_reads_; }
  // Returns for how long the oldest read has been on its thread, while the event loop ran.
  absl::Duration ReadsOwe(absl::Time now) const {
    return reads_began_.empty() ? absl::ZeroDuration() : now - self_.stalled - reads_began_.front();
  }

 private:
  struct WaitingRead {
    ShardId shard;
    DiskRead read;
    OnRead then;
  };
  // Calls must not wait behind the long reads of scans and snapshots.
  struct ReadQueue {
    std::deque<WaitingRead> waiting = {};
    size_t at_once;    // So many reads share one trip to another thread.
    int free_threads;  // Of this worker's share.
  };

  void BeginReads(ReadQueue& queue);
  ShardJournal JournalOf(ShardId shard) const { return {shard, self_.map->cluster}; }
  kj::Promise<void> Flush();
  kj::Promise<void> OrEnd(kj::Promise<void> operation);

  WorkerSelf& self_;
  OnWritten written_;
  std::vector<RecordChange> changes_;
  std::vector<std::pair<ShardId, uint64_t>> writes_;  // Whose changes these are.
  size_t unwritten_image_bytes_ = 0;
  size_t unflushed_image_bytes_ = 0;        // Those in changes_.
  std::deque<kj::Promise<void>> restores_;  // The ends of the last that were asked for.
  size_t open_reads_ = 0;
  std::list<absl::Time> reads_began_;  // Each less WorkerSelf::stalled at that time.
  ReadQueue short_reads_{.at_once = 32, .free_threads = 2};
  ReadQueue long_reads_{.at_once = 1, .free_threads = 1};
  Deferred read_{[this] {
    BeginReads(short_reads_);
    BeginReads(long_reads_);
  }};
  Deferred flush_{[this] { self_.tasks.add(Flush()); }};
};

}  // namespace troupe
