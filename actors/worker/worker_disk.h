// WorkerDisk: reads and writes the durable replicas of one worker. All that they log in one round
// of the event loop is one append to the node's write-ahead log.
//
// For one event loop only. If an operation fails, the node stops using the disk, because it is not
// known what is on it. The promise of that operation then never resolves.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/shard/shard_storage.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class WorkerDisk final : public ShardDisk {
 public:
  // Called with DiskWrite::number when a write is done, unless its shard was erased meanwhile.
  using OnWritten = kj::Function<void(absl::Time now, ShardId shard, uint64_t number)>;
  // Called after those calls for one flush of the log, with the last_entry() that it includes.
  using OnFlushed = kj::Function<void(uint64_t entry)>;
  // Takes this worker's shards out of WorkerOptions::stored.
  WorkerDisk(WorkerSelf& self, OnWritten written, OnFlushed flushed);

  // Returns the shards that an earlier process has left, and that were neither restored nor erased.
  std::vector<ShardId> Unclaimed() const;

  // Implements ShardDisk. Restore() reads only a few shards at a time.
  kj::Promise<void> Restore(ShardId shard, kj::Function<void(RestoredReplica&&)> begin) override;
  void Write(ShardId shard, const DiskWrite& write) override;
  void Read(ShardId shard, DiskRead read, OnRead then) override;
  void Erase(ShardId shard) override;
  bool WritesManyImages() const override { return unwritten_image_bytes_ > 1 << 20; }
  size_t open_reads() const override { return open_reads_; }

  // Counts the log entries that Write() has been given.
  uint64_t last_entry() const { return last_entry_; }
  size_t shard_count() const { return shards_.size(); }  // The disk has no shard from this id on.
  // Returns true if the log has entries of the shard that no checkpoint includes.
  bool IsLogged(ShardId shard) const { return shard < shards_.size() && shards_[shard].logged; }
  // Resolves when the record store has all checkpoints that were passed in so far.
  kj::Promise<void> WriteCheckpoints();
  bool IsFull() const;
  // Flushes the log although there is no entry, so that the disk's speed can be measured (P3.25).
  void FlushToMeasure();
  absl::Duration last_flush_took() const { return last_flush_took_; }
  // Returns for how long the oldest read has been running, without the time in which this event
  // loop was blocked.
  absl::Duration ReadsOwe(absl::Time now) const {
    return reads_began_.empty() ? absl::ZeroDuration() : now - self_.stalled - reads_began_.front();
  }

 private:
  struct Shard {
    bool exists = false;  // The disk has data of it.
    bool logged = false;
    // Distinguishes the writes of a replica from those of an erased earlier one.
    uint32_t erasures = 0;
  };
  struct Receipt {
    ShardId shard;
    uint32_t erasures;
    uint64_t number;
  };
  struct WaitingRead {
    ShardId shard;
    DiskRead read;
    OnRead then;
  };
  // Calls must not wait behind the long reads of scans and snapshots.
  struct ReadQueue {
    std::deque<WaitingRead> waiting = {};
    size_t at_once;    // How many reads share one trip to another thread.
    int free_threads;  // How many more trips this worker may begin.
  };

  Shard& At(ShardId shard);
  void EraseData(ShardId shard);
  void AppendEntries();
  void Report(const std::vector<Receipt>& receipts);
  void BeginReads(ReadQueue& queue);
  kj::Promise<void> OrEnd(kj::Promise<void> operation);

  WorkerSelf& self_;
  OnWritten written_;
  OnFlushed flushed_;
  std::map<ShardId, StoredShard> unclaimed_;
  std::vector<Shard> shards_;
  uint64_t last_sequence_ = 0;
  uint64_t last_entry_ = 0;
  absl::Duration last_flush_took_;
  // The log entries and checkpoints of this round of the event loop, and the writes that they
  // belong to.
  std::string entries_;
  std::vector<Receipt> entry_receipts_;
  std::vector<RecordChange> changes_;
  std::vector<Receipt> checkpoint_receipts_;
  size_t unwritten_image_bytes_ = 0;
  size_t gathered_image_bytes_ = 0;  // The part of these that is still in `changes_`.
  // Each resolves when one of the latest restores has ended.
  std::deque<kj::Promise<void>> restores_;
  size_t open_reads_ = 0;
  // When each running trip began, minus WorkerSelf::stalled at that time.
  std::list<absl::Time> reads_began_;
  ReadQueue short_reads_{.at_once = 32, .free_threads = 2};
  ReadQueue long_reads_{.at_once = 1, .free_threads = 1};
  Deferred read_{[this] {
    BeginReads(short_reads_);
    BeginReads(long_reads_);
  }};
  Deferred write_{[this] {
    if (!entries_.empty()) AppendEntries();
    if (!changes_.empty()) self_.tasks.add(WriteCheckpoints());
  }};
};

}  // namespace troupe
