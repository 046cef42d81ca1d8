#include "troupe/actors/state/actor_pages.h"

#include "troupe/actors/names/page_id.h"
#include "troupe/actors/state/map_page.h"

namespace troupe {

// Returns the page if this activation has already read or written it. Returns null if the page
// must be read from the shard's store.
const SharedPage* ActorPages::Find(uint64_t number) const {
  if (const auto it = unsaved_.pages().find(number); it != unsaved_.pages().end()) {
    return &it->second;
  }
  const auto it = known_.find(number);
  return it == known_.end() ? nullptr : &it->second;
}

SharedPage ActorPages::Read(uint64_t number) {
  if (const SharedPage* page = Find(number)) return *page;
  SharedPage page = stored_(number);
  if (MapPage::IsWellFormed(page)) return known_[number] = std::move(page);
  return nullptr;
}

bool ActorPages::IsDamaged(uint64_t number) const {
  if (Find(number) != nullptr) return false;
  const SharedPage page = stored_(number);
  return page != nullptr && !MapPage::IsWellFormed(page);
}

void ActorPages::Write(uint64_t number, std::string bytes) {
  // Skip the write if the page is unchanged, but compare only with pages that this object already
  // knows. The shard's store may be out of date: it may still have a page with this number that the
  // next batch will delete.
  const SharedPage* present = Find(number);
  if (present != nullptr && *present != nullptr && **present == bytes) return;
  unsaved_.Set(number, std::make_shared<const std::string>(std::move(bytes)));
  ++writes_;
}

void ActorPages::Delete(uint64_t number) {
  unsaved_.Set(number, nullptr);
  ++writes_;
}

ActorPages::Room ActorPages::CheckRoom() const {
  if (unsaved_.bytes() >= kTurnPagesBytesMax) return Room::kTurnIsFull;
  const size_t waiting = saved_.bytes() + staged_bytes_();
  return waiting < kWaitingPagesBytesMax ? Room::kEnough : Room::kTooManyWait;
}

int64_t ActorPages::UnsavedGrowth() const {
  size_t before = 0;
  for (const auto& [number, page] : unsaved_.pages()) {
    const auto known = known_.find(number);
    before += SizeOfPage(known != known_.end() ? known->second : stored_(number));
  }
  return static_cast<int64_t>(unsaved_.bytes()) - static_cast<int64_t>(before);
}

void ActorPages::Save() {
  for (const auto& [number, page] : unsaved_.pages()) {
    saved_.Set(number, page);
    if (page != nullptr || number == kHeadPage) {
      known_[number] = page;
    } else {
      known_.erase(number);
    }
  }
  unsaved_ = {};
}

void ActorPages::Undo() {
  if (has_unsaved()) ++writes_;
  unsaved_ = {};
}

}  // namespace troupe
