// LedEpoch: the progress of a primary in its epoch. Part of Primary, which changes these values.
// The other parts of Primary only read them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/replication/replica_state.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

// The batches of one epoch that some replica may still need, numbered from 1 without gaps. A batch
// never changes once it is in the log, so a write to the disk can share its updates.
class BatchLog {
 public:
  // Returns an empty buffer for the updates of the next batch. Append() then adds them as batch
  // newest() + 1.
  RecycledString& Begin() {
    return *(next_ = std::allocate_shared<RecycledString>(Recycler<char>()));
  }
  void Append() {
    bytes_ += next_->size();
    entries_.push_back(std::move(next_));
    ++newest_;
  }
  // Forgets the batches up to and including `seq`.
  void TrimTo(uint64_t seq) {
    for (; trimmed_ < std::min(seq, newest_); ++trimmed_)
      bytes_ -= std::exchange(entries_[IndexOf(oldest())], nullptr)->size();
    const size_t unused = IndexOf(oldest());
    if (2 * unused < entries_.size()) return;
    entries_.erase(entries_.begin(), entries_.begin() + static_cast<ptrdiff_t>(unused));
    if (entries_.capacity() > 8 * (entries_.size() + 4)) entries_.shrink_to_fit();
  }

  uint64_t newest() const { return newest_; }
  uint64_t oldest() const { return trimmed_ + 1; }  // Above newest() if the log is empty.
  size_t bytes() const { return bytes_; }

  // `seq` must be in [oldest(), newest()].
  Updates At(uint64_t seq) const { return Updates(entries_[IndexOf(seq)]); }
  std::string_view BytesAt(uint64_t seq) const { return *entries_[IndexOf(seq)]; }

 private:
  size_t IndexOf(uint64_t seq) const { return entries_.size() + seq - newest_ - 1; }

  // Ends with the newest batch. Trimmed batches are null, and are erased in bulk.
  std::vector<std::shared_ptr<RecycledString>> entries_;
  std::shared_ptr<RecycledString> next_;
  uint64_t newest_ = 0;
  uint64_t trimmed_ = 0;
  size_t bytes_ = 0;
};

struct LedEpoch {
  // First the primary asks the in-sync replicas for their versions of the actors. Then it brings
  // these replicas to the same state. Then it serves calls.
  enum class Phase : uint8_t { kCollecting, kReconciling, kServing };

  const Epoch epoch;
  // The time by which all read leases that this replica granted to earlier primaries have expired
  // (P4.3, P4.4).
  const absl::Time wait_until;
  const Version began_at = {};  // The last batch that this replica had when the epoch began.
  Phase phase = Phase::kCollecting;
  BatchLog log = {};
  // The last batch that all in-sync replicas have acknowledged. Replicas that this primary has
  // proposed as in-sync replicas (AlterIsr) count, too.
  uint64_t acked_by_all = 0;
  // The last committed batch: callers may get answers that depend on the changes up to this batch.
  // Rises together with acked_by_all, but only while at least min_isr replicas are in sync.
  uint64_t complete = 0;
  uint64_t held_after = UINT64_MAX;  // `complete` does not pass this batch (P6.23).

  bool collecting() const { return phase == Phase::kCollecting; }
  bool serving() const { return phase == Phase::kServing; }
};

// Returns an AlterIsr command that keeps the in-sync replicas as they are and only raises
// isr_version. Once this command is applied, every other command for the present isr_version fails.
inline AlterIsr Withdrawal(const ReplicaState& replica, Epoch epoch) {
  const ShardEntry& entry = replica.view.entry;
  return {replica.shard, replica.self, epoch, entry.isr_version, entry.isr};
}

}  // namespace troupe
