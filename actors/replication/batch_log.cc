#include "troupe/actors/replication/batch_log.h"

namespace troupe {

std::string& BatchLog::Begin() {
  next_ = std::allocate_shared<std::string>(Recycler<char>());
  return *next_;
}

void BatchLog::Append() {
  bytes_ += next_->size();
  entries_.emplace_hint(entries_.end(), newest() + 1, std::move(next_));
}

void BatchLog::TrimTo(uint64_t seq) {
  for (; !entries_.empty() && trimmed_ < seq; ++trimmed_)
    bytes_ -= entries_.extract(entries_.begin()).mapped()->size();
}

}  // namespace troupe
