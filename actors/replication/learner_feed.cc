#include "troupe/actors/replication/learner_feed.h"

#include <algorithm>
#include <iterator>

namespace troupe {
namespace {

// Small actors take more of a learner's time than their bytes suggest.
constexpr size_t kChunkActorsMax = 2048;
constexpr size_t kFeedReadBytes = 4 * kChunkBytes;

}  // namespace

// The updates of one chunk, while it is made.
class LearnerFeed::Chunk {
 public:
  // Returns false if the chunk is full. The next chunk then begins with this update.
  bool Add(const ActorUpdate& update) {
    if (count_ == kChunkActorsMax ||
        (count_ > 0 && bytes_.size() + update.encoded_bytes() > kChunkBytes)) {
      rest_.emplace(update.actor);
      return false;
    }
    update.AppendTo(bytes_);
    ++count_;
    return true;
  }
  void Reserve(size_t bytes) { bytes_.reserve(std::min(bytes, kChunkBytes)); }
  const std::optional<ActorId>& rest() const { return rest_; }  // Set once the chunk is full.
  Updates Finish() && { return Updates(std::move(bytes_)); }

 private:
  std::string bytes_;
  size_t count_ = 0;
  std::optional<ActorId> rest_;
};

LearnerFeed::LearnerFeed(const ActorStore& store, uint64_t request,
                         std::shared_ptr<ActorStore::View> view, std::vector<IdRange> ranges)
    : request_(request),
      view_(std::move(view)),
      ranges_(std::move_iterator(ranges.begin()), std::move_iterator(ranges.end())) {
  for (const IdRange& range : ranges_) {
    store.Scan(range, [this](const ActorId& actor, const StoredActor& stored) {
      if (!stored.tombstone()) return true;
      tombstones_.emplace(actor, stored.version);
      view_->Keep(actor, nullptr);  // So that a scan of the view meets it.
      return true;
    });
  }
}

size_t LearnerFeed::RangesPerRead() const { return std::min(ranges_.size(), kChunkActorsMax); }

DiskRead LearnerFeed::NextRead() const {
  const auto end = ranges_.begin() + static_cast<ptrdiff_t>(RangesPerRead());
  return {.ranges = {ranges_.begin(), end}, .bytes_max = kFeedReadBytes, .snapshot = view_->disk()};
}

void LearnerFeed::OnRead(const ReadImages& read) {
  page_.emplace(Page{read.images.Owned(), read.rest.value_or(ranges_[RangesPerRead() - 1].end)});
}

void LearnerFeed::AddChunk(absl::Time now, const ActorStore& store) {
  Chunk chunk;
  if (page_) chunk.Reserve(page_->images.bytes().size());
  while (!ranges_.empty() && !WantsRead() && !chunk.rest()) {
    IdRange& range = ranges_.front();
    const ActorId end = page_ ? std::min(range.end, page_->end) : range.end;
    AddRange(now, store, {range.first, end}, chunk);
    range.first = chunk.rest().value_or(end);
    if (page_ && range.first >= page_->end) page_.reset();
    if (range.first == range.end) ranges_.pop_front();
  }
  complete_ = ranges_.empty();
  const auto number = acknowledged_ + static_cast<uint32_t>(window_.size());
  window_.push_back({request_, seq(), number, complete_, std::move(chunk).Finish(), store.mark()});
}

// Merges the images from the disk with what the view has in memory, until the chunk is full.
void LearnerFeed::AddRange(absl::Time now, const ActorStore& store, const IdRange& range,
                           Chunk& chunk) {
  const auto add = [&](const ActorId& actor, const StoredActor* stored) {
    if (actor >= range.end || !AddImagesBefore(actor, chunk)) return false;
    // The disk's image of an actor that is in memory may be outdated (P3.29).
    if (page_ && page_->next != page_->images.end() &&
        ActorView::Equal()((*page_->next).actor, actor))
      ++page_->next;
    if (stored != nullptr) return chunk.Add(stored->Whole(now, actor));
    const auto erased = tombstones_.find(actor);
    return erased == tombstones_.end() || chunk.Add(StoredActor{erased->second}.Whole(now, actor));
  };
  view_->ForgetBefore(range.first);
  // A view with a disk does not depend on the store.
  view_->disk() ? ActorStore().Scan(*view_, add) : store.Scan(*view_, add);
  if (!chunk.rest()) AddImagesBefore(range.end, chunk);
}

// Returns false if the chunk is full.
bool LearnerFeed::AddImagesBefore(ActorView end, Chunk& chunk) {
  if (!page_) return true;
  auto& next = page_->next;
  for (; next != page_->images.end() && ActorView::Less()((*next).actor, end); ++next) {
    if (!chunk.Add(*next)) return false;
  }
  return true;
}

std::vector<Snapshot> LearnerFeed::Collect(absl::Time now, const ActorStore& store, size_t bytes) {
  std::vector<Snapshot> out;
  for (size_t collected = 0; HasUnsent() && collected < bytes; ++sent_) {
    if (sent_ == window_.size()) AddChunk(now, store);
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
