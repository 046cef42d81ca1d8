// RedoAppender: writes the files and the marker of a redo log (redo_format.h).
//
// All functions block, and return the errors of RedoFiles. Use them on one thread at a time.
#pragma once

#include <string>

#include "troupe/disk/redo/redo_format.h"

namespace troupe {

class RedoAppender {
 public:
  // Goes on with the log that `read` describes. Its marker is empty if it has none.
  RedoAppender(RedoFiles& files, const RedoContents& read);

  // `block` has room for its head. While the marker says so, the block is also flushed.
  absl::Status Append(RedoBlockHead::Kind kind, std::string& block);
  // Begin a file for new images, and say that it has them all. The earlier files are needed between
  // the two calls, unless the log was discarded.
  absl::Status BeginImages() { return BeginFile(); }
  absl::Status EndImages();
  void Discard() {
    first_ = last_ + 1;
    bytes_ = 0;
  }
  // These two may be called on any thread.
  void RemoveBefore(uint64_t first) const;  // Removes the files before this one.
  absl::Status FlushAll() const;

  // Makes, changes or removes the marker. After an error, only Mark(kNone) may follow.
  enum class Marker : uint8_t { kNone, kCached, kFlushed };
  absl::Status Mark(Marker marker);
  // Removes a marker that is kCached. May be called on any thread; Mark(kNone) must follow.
  absl::Status Revoke() const { return files_.Remove(NameOf(Marker::kCached)); }
  void NoteEnd();  // Of a flushed log. If that fails, the next process only checks less.

  Marker marker() const { return marker_; }
  uint64_t first() const { return first_; }
  uint64_t bytes() const { return bytes_; }  // Of the files that are needed.

 private:
  absl::Status BeginFile();
  std::string NameOf(Marker marker) const;

  RedoFiles& files_;
  const Id128 log_;
  const std::string cache_;
  Marker marker_;
  bool may_say_flushed_ = marker_ == Marker::kFlushed;  // After a loss of power, the marker may.
  uint64_t first_;
  uint64_t last_;
  uint64_t last_bytes_;
  uint64_t bytes_;
  std::string file_;  // Empty until this process has begun one: the last may end within a block.
};

}  // namespace troupe
