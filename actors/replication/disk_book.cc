#include "troupe/actors/replication/disk_book.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr size_t kDiskRecordBytes = 96;  // What a record costs beside its contents.
// A restart copies the whole state for each patch in the log, so a patch counts as this fraction of
// it.
constexpr size_t kLoggedPatchesMax = 256;

}  // namespace

void DiskBook::Know(uint32_t index, const Updates& updates, const ActorStore& store) {
  next_index_ = index + 1;
  log_bytes_ = index == 0 ? 0 : log_bytes_ + kDiskRecordBytes + updates.bytes().size();
  if (index == 0) imaged_bytes_ = store.bytes();
  for (const ActorUpdate& update : updates) {
    if (index == 0 && update.kind != ActorUpdate::Kind::kTombstone) continue;
    const StoredActor* held = store.FindWithTombstones(update.actor);
    const size_t bytes = held == nullptr || held->tombstone()
                             ? 0
                             : kDiskRecordBytes + held->state->size() + held->books.size();
    if (update.state_form == ActorUpdate::StateForm::kPatch)
      log_bytes_ += bytes / kLoggedPatchesMax;
    changed_bytes_ += bytes - std::exchange(changed_[update.actor], bytes);
  }
}

void DiskBook::Plan(absl::Time now, const Updates& updates, const ActorStore& store,
                    DiskWrite& write) {
  write.index = next_index_;
  Know(std::max(write.index, 1u), updates, store);
  const size_t needless = log_bytes_ + (imaged_bytes_ - std::min(imaged_bytes_, store.bytes()));
  if (write.index > 0 && needless < std::max(kDiskLogBytesMin, changed_bytes_) &&
      changed_bytes_ < kUnwrittenImageBytesMax) {
    write.updates = updates;
    return;
  }
  std::string images;
  images.reserve(std::exchange(changed_bytes_, 0));
  for (const auto& [actor, bytes] : std::exchange(changed_, {})) {
    if (const StoredActor* held = store.FindWithTombstones(actor)) {
      held->Whole(now, actor).AppendTo(images);
    } else {
      write.erased.push_back(actor);
    }
  }
  write.index = 0;
  write.updates = Updates(std::move(images));
  Know(0, write.updates, store);
}

}  // namespace troupe
