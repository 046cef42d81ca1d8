#include "troupe/actors/replication/batch_log.h"

namespace troupe {

std::string& BatchLog::Begin() {
  if (next_.use_count() != 1) next_ = std::make_shared<std::string>();
  next_->clear();
  return *next_;
}

void BatchLog::Append() {
  bytes_ += next_->size();
  entries_.push_back(std::move(next_));
}

void BatchLog::TrimTo(uint64_t seq) {
  constexpr size_t kReusedBytesMax = 2 << 10;  // Small, because each idle shard keeps one buffer.
  for (; !entries_.empty() && trimmed_ < seq; ++trimmed_, entries_.pop_front()) {
    bytes_ -= entries_.front()->size();
    if (next_ == nullptr && entries_.front()->capacity() <= kReusedBytesMax)
      next_ = std::move(entries_.front());
  }
}

}  // namespace troupe
