// CopyDisk: keeps track of the disk writes of one copy of a durable shard. Part of ShardReplica.
//
// Does no I/O: the caller performs the writes. A backup acknowledges a batch only once the batch is
// on its disk. The primary waits for its own disk in the same way before it answers a call
// (docs/protocol.md P3.19).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/disk_book.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

class CopyDisk {
 public:
  CopyDisk() = default;
  // Starts with the state that was read from the disk.
  CopyDisk(DiskBook book, Version written) : book_(std::move(book)), written_(written) {}

  // Prepares a write of `updates`, which `store` has just applied. `position` is the last batch
  // that the copy has after these updates. `lineage` is a number that rises when the shard has lost
  // its state and starts again empty.
  void Record(absl::Time now, const Updates& updates, const ActorStore& store, uint64_t lineage,
              Version position);
  // Called when the shard has lost its state and starts again empty. The next write then first
  // erases the old records on disk.
  void BeginAnew();

  // Appends the prepared writes to `out`. The caller must perform them. `now` is the present time
  // by the clock CopyState::RunTime().
  void Take(absl::Duration now, std::vector<DiskWrite>& out);
  // Called when all writes up to `number` would survive a loss of power.
  void OnWritten(uint64_t number);

  // The last batch that the copy has on disk.
  Version written() const { return written_; }
  // When the oldest unfinished write began, by the clock CopyState::RunTime(). Returns nullopt if
  // all writes are done.
  std::optional<absl::Duration> waiting_since() const;
  // The approximate size of all unfinished writes.
  size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Begun {
    uint64_t number;
    Version position;
    size_t bytes;
    absl::Duration since;
  };

  DiskBook book_;
  bool anew_ = false;
  std::vector<DiskWrite> unbegun_;
  std::deque<Begun> begun_;
  uint64_t last_number_ = 0;
  size_t waiting_bytes_ = 0;
  Version written_;
};

}  // namespace troupe
