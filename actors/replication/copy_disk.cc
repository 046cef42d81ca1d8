#include "troupe/actors/replication/copy_disk.h"

namespace troupe {

void CopyDisk::Record(absl::Time now, const Updates& updates, const ActorStore& store,
                      uint64_t lineage, Version position) {
  DiskWrite& write = unbegun_.emplace_back();
  write.number = ++last_number_;
  write.anew = std::exchange(anew_, false);
  write.lineage = lineage;
  write.position = position;
  write.mark = store.mark();
  book_.Plan(now, updates, store, write);
}

void CopyDisk::BeginAnew() {
  book_ = DiskBook();
  anew_ = true;
}

void CopyDisk::Take(absl::Duration now, std::vector<DiskWrite>& out) {
  for (DiskWrite& write : unbegun_) {
    const size_t bytes = write.updates.bytes().size();
    waiting_bytes_ += bytes;
    begun_.push_back({write.number, write.position, bytes, now});
    out.push_back(std::move(write));
  }
  unbegun_.clear();
}

void CopyDisk::OnWritten(uint64_t number) {
  while (!begun_.empty() && begun_.front().number <= number) {
    written_ = begun_.front().position;
    waiting_bytes_ -= begun_.front().bytes;
    begun_.pop_front();
  }
}

std::optional<absl::Duration> CopyDisk::waiting_since() const {
  if (begun_.empty()) return std::nullopt;
  return begun_.front().since;
}

}  // namespace troupe
