#include "troupe/disk/redo/redo_appender.h"

#include "troupe/rpc/flat_bytes.h"

namespace troupe {

RedoAppender::RedoAppender(RedoFiles& files, const RedoContents& read)
    : files_(files),
      log_(read.log),
      cache_(files.CacheId()),
      marker_(read.marker.empty()               ? Marker::kNone
              : read.marker.ends_with(kFlushed) ? Marker::kFlushed
                                                : Marker::kCached),
      first_(read.first),
      last_(read.last),
      last_bytes_(read.last_bytes),
      bytes_(read.bytes) {}

absl::Status RedoAppender::Append(RedoBlockHead::Kind kind, std::string& block) {
  absl::Status status = file_.empty() ? BeginFile() : absl::OkStatus();
  SealRedoBlock(kind, block);
  if (status.ok()) status = files_.Append(file_, block);
  if (status.ok() && marker_ == Marker::kFlushed) status = files_.Flush(file_);
  last_bytes_ += block.size();
  bytes_ += block.size();
  return status;
}

absl::Status RedoAppender::BeginFile() {
  file_ = RedoFileName(++last_);
  std::string block(sizeof(RedoBlockHead), '\0');
  AppendFlat(RedoFileHead{kRedoFormat, log_, first_, std::exchange(last_bytes_, 0)}, block);
  absl::Status status = files_.Remove(file_);  // A kill may have left it without a head.
  if (status.ok()) status = Append(RedoBlockHead::Kind::kFileHead, block);
  return status.ok() && marker_ == Marker::kFlushed ? files_.Flush("") : status;
}

absl::Status RedoAppender::EndImages() {
  std::string block(sizeof(RedoBlockHead), '\0');
  absl::Status status = Append(RedoBlockHead::Kind::kImaged, block);
  first_ = last_;
  bytes_ = last_bytes_;
  return status;
}

// The oldest goes first, so that the others have no gap. What fails is tried again the next time.
void RedoAppender::RemoveBefore(uint64_t first) const {
  for (const uint64_t number :
       RedoFileNumbers(files_.List().value_or(std::vector<std::string>()))) {
    if (number >= first || !files_.Remove(RedoFileName(number)).ok()) return;
  }
}

std::string RedoAppender::NameOf(Marker marker) const {
  return RedoMarkerName(log_, marker == Marker::kFlushed ? kFlushed : cache_);
}

absl::Status RedoAppender::FlushAll() const {
  const auto names = files_.List();
  if (!names.ok()) return names.status();
  for (const uint64_t number : RedoFileNumbers(*names)) {
    if (auto flushed = files_.Flush(RedoFileName(number)); !flushed.ok()) return flushed;
  }
  return files_.Flush("");
}

void RedoAppender::NoteEnd() {
  for (const std::string& name : files_.List().value_or(std::vector<std::string>())) {
    if (name.starts_with(kRedoEnd)) files_.Remove(name).IgnoreError();
  }
  files_.Append(RedoEndName(last_, last_bytes_), "").IgnoreError();
}

// A loss of power may bring back a marker that is kCached, but it also outdates that one.
absl::Status RedoAppender::Mark(Marker marker) {
  absl::Status status = marker == Marker::kFlushed ? FlushAll() : absl::OkStatus();
  if (!status.ok()) return status;
  may_say_flushed_ |= marker == Marker::kFlushed;
  if (marker == Marker::kNone) {
    status = Revoke();
    if (may_say_flushed_) status.Update(files_.Remove(NameOf(Marker::kFlushed)));
  } else {
    status = marker_ == Marker::kNone ? files_.Append(NameOf(marker), "")
                                      : files_.Rename(NameOf(marker_), NameOf(marker));
  }
  if (status.ok() && may_say_flushed_) status = files_.Flush("");
  if (!status.ok()) return status;
  marker_ = marker;
  may_say_flushed_ = marker == Marker::kFlushed;
  return status;
}

}  // namespace troupe
