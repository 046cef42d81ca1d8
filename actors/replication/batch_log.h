// BatchLog: the batches of one epoch that some replica may still need.
//
// Does no I/O and reads no clock. A batch never changes once it is in the log, so the messages to
// all replicas can share its updates. Batches are numbered without gaps. Batch 1 of an epoch has
// the changes with which the new primary brings all replicas to the same state.
#pragma once

#include <cstddef>
#include <cstdint>

#include "troupe/actors/replication/replica_message.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class BatchLog {
 public:
  // Returns an empty buffer for the updates of the next batch. Append() then adds them as batch
  // newest() + 1.
  RecycledString& Begin() {
    return *(next_ = std::allocate_shared<RecycledString>(Recycler<char>()));
  }
  void Append() {
    bytes_ += next_->size();
    entries_.emplace_hint(entries_.end(), newest() + 1, std::move(next_));
  }
  // Forgets the batches up to and including `seq`.
  void TrimTo(uint64_t seq) {
    for (; !entries_.empty() && trimmed_ < seq; ++trimmed_)
      bytes_ -= entries_.extract(entries_.begin()).mapped()->size();
  }

  uint64_t newest() const { return trimmed_ + entries_.size(); }
  uint64_t oldest() const { return trimmed_ + 1; }  // Above newest() if the log is empty.
  size_t bytes() const { return bytes_; }

  // `seq` must be in [oldest(), newest()].
  Updates At(uint64_t seq) const { return Updates(entries_.at(seq)); }

 private:
  RecycledMap<uint64_t, std::shared_ptr<RecycledString>> entries_;
  std::shared_ptr<RecycledString> next_;
  uint64_t trimmed_ = 0;
  size_t bytes_ = 0;
};

}  // namespace troupe
