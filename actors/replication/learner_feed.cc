#include "troupe/actors/replication/learner_feed.h"

namespace troupe {

LearnerFeed::LearnerFeed(ActorStore& store, uint64_t request, Version batch,
                         std::vector<ActorId> actors)
    : request_(request), view_(store.OpenView(batch)) {
  for (ActorId& actor : actors) {
    const Version version = store.VersionOf(actor);
    unread_.push_back({std::move(actor), version});
  }
}

Snapshot LearnerFeed::NextChunk(absl::Time now, const ActorStore& store) {
  Snapshot chunk;
  chunk.request = request_;
  chunk.seq = seq();
  chunk.chunk = acknowledged_ + static_cast<uint32_t>(window_.size());
  std::string bytes;
  while (!unread_.empty()) {
    const auto& [actor, version] = unread_.front();
    const StoredActor* stored = store.Find(*view_, actor);
    const ActorUpdate image =
        stored != nullptr ? stored->Whole(now, actor) : StoredActor{version}.Whole(now, actor);
    if (!bytes.empty() && bytes.size() + image.encoded_bytes() > kChunkBytes) break;
    image.AppendTo(bytes);
    unread_.pop_front();
  }
  if (!unread_.empty()) view_->ForgetBefore(unread_.front().actor);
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
