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
  has_erasures_ &= index != 0;
  for (const ActorUpdate& update : updates) {
    has_erasures_ |= update.kind == ActorUpdate::Kind::kTombstone && update.actor.type != kRowType;
  }
  if (index == 0) {
    changed_ = {};
    changed_bytes_ = needless_bytes_ = 0;
    carried_bytes_ = updates.bytes().size();
    for (const ActorUpdate& update : updates) changed_[update.actor] = 0;
    return;
  }
  needless_bytes_ += kDiskRecordBytes + updates.bytes().size();
  for (const ActorUpdate& update : updates) {
    const StoredActor* held = store.FindWithTombstones(update.actor);
    const size_t bytes =
        held == nullptr ? 0 : held->Whole(held->written, update.actor).encoded_bytes();
    if (update.state_form == ActorUpdate::StateForm::kPatch)
      needless_bytes_ += bytes / kLoggedPatchesMax;
    changed_bytes_ += bytes - std::exchange(changed_[update.actor], bytes);
  }
}

void DiskBook::Plan(absl::Time now, const Updates& updates, const ActorStore& store,
                    size_t log_bytes_min, DiskWrite& write) {
  const uint32_t index = next_index_;
  Know(std::max(index, 1u), updates, store);
  if (index == 0 || changed_bytes_ >= kUnwrittenImageBytesMax ||
      needless_bytes_ >= std::max({log_bytes_min, changed_bytes_, carried_bytes_ / 2})) {
    next_index_ = index;
    return PlanImages(now, store, write);
  }
  write.index = index;
  write.updates = updates;
}

void DiskBook::PlanImages(absl::Time now, const ActorStore& store, DiskWrite& write) {
  std::string images, carried;
  images.reserve(image_bytes());
  for (const auto& [actor, version] : store.ListAboveMark()) {
    store.FindWithTombstones(actor)->Whole(now, actor).AppendTo(carried);
    changed_.erase(actor);
  }
  std::vector<ActorId> actors;  // Sorted, so that a simulation writes the same bytes each time.
  for (const auto& [actor, bytes] : changed_) actors.push_back(actor);
  std::ranges::sort(actors);
  for (ActorId& actor : actors) {
    const StoredActor* held = store.Find(actor);
    held != nullptr ? held->Whole(now, actor).AppendTo(images)
                    : write.erased.push_back(std::move(actor));
  }
  write.index = 0;
  write.old_records = next_index_;
  write.images = Updates(std::move(images));
  write.updates = Updates(std::move(carried));
  Know(0, write.updates, store);
}

}  // namespace troupe
