// MergedShard: reads the entries of a shard through several *layers*, of which the newest counts.
//
// An entry is an actor or a row, as an image without a version, a tombstone, or a *piece*. A piece
// has the whole state, but only what was appended to the books. Only archives have pieces.
//
// Blocks, and throws FAILED if a file is damaged. It has one block of each layer in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "troupe/ops/backup/block_file.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

// `image` has the books from `offset` on. Returns it as it is if that is 0.
ActorUpdate PieceOf(ActorUpdate image, size_t offset);
size_t OffsetOfPiece(const ActorUpdate& entry);  // 0 if it is no piece.

// Sorted entries. The file owns the list of blocks, or it outlives the readers.
struct ShardLayer {
  std::shared_ptr<const BlockFile> file;
  std::span<const FileBlock> blocks;
};

class MergedShard {
 public:
  enum class Result : uint8_t {
    kImages,   // The oldest layer has the whole shard.
    kChanges,  // The layers have only changes, so tombstones and pieces stay.
  };
  // The newest layer comes first. Begins at `first` or the next entry after it, which it finds by a
  // binary search.
  explicit MergedShard(const std::vector<ShardLayer>& layers, Result result = Result::kImages,
                       ActorView first = {});
  MergedShard(const MergedShard&) = delete;
  MergedShard& operator=(const MergedShard&) = delete;

  // Returns the next entry, or null at the end. It is valid until Next().
  const ActorUpdate* get() const { return current_; }
  void Next();
  std::optional<Updates> TakePage();  // Returns the next entries, or nothing at the end.

 private:
  struct Cursor {
    ShardLayer unread;
    Updates block = {};
    Updates::Iterator at = block.begin();

    bool Fill();  // Returns false at the end.
    void SkipBefore(ActorView first);
  };

  bool IsAfter(const Cursor* left, const Cursor* right) const;
  void Step();
  void JoinPieces();

  const Result result_;
  std::vector<Cursor> cursors_;
  std::vector<Cursor*> heap_;     // Those that are at a later entry.
  std::vector<Cursor*> present_;  // Those that are at the current one, the newest first.
  const ActorUpdate* current_ = nullptr;
  ActorUpdate joined_;
  std::string joined_books_;
};

// Calls take(const ActorUpdate&) with the entries that turn an old shard into a new one.
class ShardDifference {
 public:
  explicit ShardDifference(const std::vector<ShardLayer>& old) : old_(old) {}

  // Takes the images of the new shard in order, and then null.
  template <typename Take>
  void Next(const ActorUpdate* image, Take take) {
    for (; old_.get() && (!image || ActorView::Less()(old_.get()->actor, image->actor));
         old_.Next())
      take(ActorUpdate{.actor = old_.get()->actor, .kind = ActorUpdate::Kind::kTombstone});
    if (image == nullptr) return;
    const ActorUpdate* const old = old_.get();
    const bool known = old != nullptr && ActorView::Equal()(old->actor, image->actor);
    if (!known || old->state != image->state || old->books != image->books) take(*image);
    if (known) old_.Next();
  }

 private:
  MergedShard old_;
};

}  // namespace troupe
