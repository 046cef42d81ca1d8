#include "troupe/actors/replication/learner_feed.h"

#include <kj/debug.h>

#include <algorithm>

namespace troupe {

LearnerFeed::LearnerFeed(const ActorStore& store, uint64_t request,
                         std::shared_ptr<ActorStore::View> view, std::vector<Report::Entry> actors)
    : request_(request), view_(std::move(view)) {
  for (Report::Entry& entry : actors) {
    const StoredActor* held = store.FindWithTombstones(entry.actor);
    unread_.push_back({std::move(entry), held != nullptr && held->tombstone()});
  }
}

DiskRead LearnerFeed::NextRead() const {
  DiskRead read{.bytes_max = kChunkBytes, .snapshot = view_->disk()};
  for (size_t i = 0; i < std::min(unread_.size(), kChunkActorsMax); ++i)
    read.ranges.push_back(IdRange::Only(unread_[i].entry.actor));
  return read;
}

void LearnerFeed::AddChunk(absl::Time now, const ActorStore& store, Version mark,
                           const ActorId& rest) {
  std::string bytes;
  for (size_t count = 0; !unread_.empty() && count < kChunkActorsMax; ++count) {
    const auto& [actor, version] = unread_.front().entry;
    if (actor >= rest) break;
    const StoredActor tombstone{version};
    const StoredActor* stored = unread_.front().erased ? &tombstone : store.Find(*view_, actor);
    KJ_REQUIRE(stored != nullptr, "an actor of a snapshot is missing", actor.ToString().c_str());
    const ActorUpdate image = stored->Whole(now, actor);
    if (!bytes.empty() && bytes.size() + image.encoded_bytes() > kChunkBytes) break;
    image.AppendTo(bytes);
    unread_.pop_front();
  }
  complete_ = unread_.empty();
  if (!complete_) view_->ForgetBefore(unread_.front().entry.actor);
  const auto number = acknowledged_ + static_cast<uint32_t>(window_.size());
  window_.push_back({request_, seq(), number, complete_, Updates(std::move(bytes)), mark});
}

std::vector<Snapshot> LearnerFeed::Collect(absl::Time now, const ActorStore& store, size_t bytes) {
  std::vector<Snapshot> out;
  for (size_t collected = 0; HasUnsent() && collected < bytes; ++sent_) {
    if (sent_ == window_.size()) AddChunk(now, store, store.mark());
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
