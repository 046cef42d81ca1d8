#include "troupe/ops/backup/merged_shard.h"

#include <algorithm>
#include <functional>

#include "troupe/actors/replication/replica_message.h"

namespace troupe {

// An entry of a copy has no version, so that field is free for the offset.
ActorUpdate PieceOf(ActorUpdate image, size_t offset) {
  if (offset == 0) return image;
  image.kind = ActorUpdate::Kind::kDelta;
  image.books_form = ActorUpdate::BooksForm::kAppended;
  image.version = image.base = {0, offset};
  return image;
}

size_t OffsetOfPiece(const ActorUpdate& entry) {
  return entry.kind == ActorUpdate::Kind::kDelta ? entry.version.seq : 0;
}

bool MergedShard::Cursor::Fill() {
  for (; at == block.end() && !unread.blocks.empty(); unread.blocks = unread.blocks.subspan(1)) {
    block = unread.file->Read(unread.blocks.front());
    at = block.begin();
  }
  return at != block.end();
}

void MergedShard::Cursor::SkipBefore(ActorView first) {
  if (unread.blocks.size() > 1) {
    const auto later = std::ranges::partition_point(unread.blocks.subspan(1), [&](const auto& one) {
      const Updates entries = unread.file->Read(one);
      return !entries.empty() && !ActorView::Less()(first, (*entries.begin()).actor);
    });
    unread.blocks = {later - 1, unread.blocks.end()};
  }
  while (Fill() && ActorView::Less()((*at).actor, first)) ++at;
}

MergedShard::MergedShard(const std::vector<ShardLayer>& layers, Result result, ActorView first)
    : result_(result) {
  cursors_.reserve(layers.size());
  for (const ShardLayer& layer : layers) {
    Cursor& cursor = cursors_.emplace_back(Cursor{layer});
    if (first.type != 0) cursor.SkipBefore(first);
    if (cursor.Fill()) heap_.push_back(&cursor);
  }
  std::ranges::make_heap(heap_, std::bind_front(&MergedShard::IsAfter, this));
  Next();
}

bool MergedShard::IsAfter(const Cursor* left, const Cursor* right) const {
  const ActorView one = (*left->at).actor, other = (*right->at).actor;
  if (one.type != other.type) return one.type > other.type;
  const int order = one.key.compare(other.key);
  return order != 0 ? order > 0 : left > right;
}

// Moves present_ on to the next entry of any layer.
void MergedShard::Step() {
  const auto is_after = [this](const Cursor* a, const Cursor* b) { return IsAfter(a, b); };
  for (Cursor* cursor : present_) ++cursor->at;
  std::erase_if(present_, [](Cursor* cursor) { return !cursor->Fill(); });
  // Most entries follow one of the same, large layer.
  if (present_.size() == 1 &&
      (heap_.empty() || ActorView::Less()((*present_[0]->at).actor, (*heap_.front()->at).actor)))
    return;
  for (Cursor* cursor : present_) {
    heap_.push_back(cursor);
    std::ranges::push_heap(heap_, is_after);
  }
  present_.clear();
  while (!heap_.empty() && (present_.empty() || ActorView::Equal()((*heap_.front()->at).actor,
                                                                   (*present_[0]->at).actor))) {
    std::ranges::pop_heap(heap_, is_after);
    present_.push_back(heap_.back());
    heap_.pop_back();
  }
}

void MergedShard::JoinPieces() {
  const auto is_whole = [](const Cursor* cursor) { return OffsetOfPiece(*cursor->at) == 0; };
  auto oldest = std::ranges::find_if(present_, is_whole);
  if (oldest == present_.end()) --oldest;
  const size_t offset = OffsetOfPiece(*(*oldest)->at);
  if (offset != 0 && result_ == Result::kImages) (*oldest)->unread.file->ThrowDamaged();
  joined_books_.clear();
  for (auto one = std::make_reverse_iterator(oldest + 1); one != present_.rend(); ++one) {
    const ActorUpdate& piece = *(*one)->at;
    if (OffsetOfPiece(piece) != offset + joined_books_.size()) (*one)->unread.file->ThrowDamaged();
    joined_books_ += piece.books;
  }
  joined_ =
      PieceOf({.actor = current_->actor, .state = current_->state, .books = joined_books_}, offset);
  current_ = &joined_;
}

void MergedShard::Next() {
  do {
    Step();
    current_ = present_.empty() ? nullptr : &*present_.front()->at;
  } while (current_ != nullptr && current_->kind == ActorUpdate::Kind::kTombstone &&
           result_ == Result::kImages);
  if (current_ != nullptr && OffsetOfPiece(*current_) != 0) JoinPieces();
}

std::optional<Updates> MergedShard::TakePage() {
  if (current_ == nullptr) return std::nullopt;
  std::string page;
  for (; current_ != nullptr && page.size() < kChunkBytes; Next()) {
    // AppendTo() reserves only what it needs.
    if (page.size() > page.capacity() / 2) page.reserve(2 * page.capacity());
    current_->AppendTo(page);
  }
  return Updates(std::move(page));
}

}  // namespace troupe
