#include "troupe/actors/replication/learner_feed.h"

namespace troupe {

LearnerFeed::LearnerFeed(const ActorStore& store, uint64_t request, uint64_t seq,
                         std::vector<ActorId> actors)
    : request_(request), seq_(seq), unread_(actors.begin(), actors.end()) {
  for (ActorId& actor : actors) {
    // Save the tombstones of deleted actors now, because the store may drop them before they are
    // sent.
    auto image = store.Has(actor)
                     ? nullptr
                     : std::make_unique<StoredActor>(StoredActor{store.VersionOf(actor)});
    unread_images_.emplace(std::move(actor), std::move(image));
  }
}

void LearnerFeed::Preserve(const ActorStore& store, const ActorId& actor) {
  auto it = unread_images_.find(actor);
  if (it != unread_images_.end() && it->second == nullptr)
    it->second = std::make_unique<StoredActor>(*store.Find(actor));
}

Snapshot LearnerFeed::NextChunk(absl::Time now, const ActorStore& store) {
  Snapshot chunk;
  chunk.request = request_;
  chunk.seq = seq_;
  chunk.chunk = acknowledged_ + static_cast<uint32_t>(window_.size());
  std::string bytes;
  while (!unread_.empty()) {
    const auto it = unread_images_.find(unread_.front());
    const auto& [actor, preserved] = *it;
    const ActorUpdate image =
        (preserved != nullptr ? *preserved : *store.Find(actor)).Whole(now, actor);
    if (!bytes.empty() && bytes.size() + image.encoded_bytes() > kChunkBytes) break;
    image.AppendTo(bytes);
    unread_images_.erase(it);
    unread_.pop_front();
  }
  chunk.updates = Updates(std::move(bytes));
  chunk.last = complete_ = unread_.empty();
  return chunk;
}

std::vector<Snapshot> LearnerFeed::Collect(absl::Time now, const ActorStore& store, size_t bytes) {
  std::vector<Snapshot> out;
  for (size_t collected = 0; HasUnsent() && collected < bytes; ++sent_) {
    if (sent_ == window_.size()) window_.push_back(NextChunk(now, store));
    out.push_back(window_[sent_]);
    collected += out.back().updates.bytes().size();
  }
  return out;
}

bool LearnerFeed::Acknowledge(uint32_t next_chunk) {
  bool progress = false;
  while (acknowledged_ < next_chunk && !window_.empty()) {
    window_.pop_front();
    ++acknowledged_;
    if (sent_ > 0) --sent_;
    progress = true;
  }
  return progress;
}

}  // namespace troupe
