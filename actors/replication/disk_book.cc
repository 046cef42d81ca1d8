#include "troupe/actors/replication/disk_book.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr size_t kLogEntryBytes = 16;  // About what an entry costs beside its updates.
// A start may move the whole state for each patch in the log. So the cost of a patch includes this
// fraction of the state, and so many patches cost as much as a new image.
constexpr size_t kLoggedPatchesMax = 256;

bool ErasesActor(const ActorUpdate& update) {
  return update.kind == ActorUpdate::Kind::kTombstone && update.actor.type != kRowType;
}

// `before` is the size of the previous image, or 0 if that is not known.
size_t ImageBytesAfter(const ActorUpdate& update, size_t before, const ActorStore& store) {
  if (update.kind != ActorUpdate::Kind::kDelta) return update.encoded_bytes();
  if (before > 0 && update.state_form == ActorUpdate::StateForm::kSame &&
      update.books_form == ActorUpdate::BooksForm::kAppended)
    return before + update.books.size();
  const StoredActor* held = store.FindWithTombstones(update.actor);
  if (held == nullptr || held->tombstone()) return 0;
  return ActorUpdate{.actor = update.actor, .state = *held->state, .books = held->books}
      .encoded_bytes();
}

}  // namespace

void DiskBook::OnEntry(const Updates& updates, const ActorStore& store) {
  replay_bytes_ += kLogEntryBytes + updates.bytes().size();
  for (const ActorUpdate& update : updates) {
    has_erasures_ |= ErasesActor(update);
    size_t& noted = changed_[update.actor];
    const size_t bytes = ImageBytesAfter(update, noted, store);
    if (update.state_form == ActorUpdate::StateForm::kPatch)
      replay_bytes_ += bytes / kLoggedPatchesMax;
    changed_bytes_ += bytes - std::exchange(noted, bytes);
  }
}

void DiskBook::OnCheckpoint(const Updates& carried) {
  *this = DiskBook();
  carried_bytes_ = carried.bytes().size();
  for (const ActorUpdate& update : carried) {
    has_erasures_ |= ErasesActor(update);
    changed_[update.actor] = 0;
  }
}

void DiskBook::PlanCheckpoint(absl::Time now, const ActorStore& store, DiskWrite& write) {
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
  write.images = Updates(std::move(images));
  write.updates = Updates(std::move(carried));
  OnCheckpoint(write.updates);
}

}  // namespace troupe
