// StoredLog: reads the letters in a shard's channel log, from the segments that a backup has.
//
// Does no I/O.
#pragma once

#include <deque>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/rpc/status.h"

namespace troupe {

class StoredLog {
 public:
  explicit StoredLog(ShardId shard) : shard_(shard), log_(shard, 0) {}

  // Ignores an entry that is no segment. Of a piece of a segment, only its own letters count.
  void Take(const ActorUpdate& entry) {
    if (!IsShardsOwn(entry.actor)) return;
    const ActorId id(entry.actor);
    if (ChannelLog::IsSegment(id)) segments_[id] = bytes_.emplace_back(entry.books);
  }
  // Passes each letter that the shard holds, and then forgets it. Throws FAILED if the log is
  // malformed.
  void Replay(absl::FunctionRef<void(const HeldLetter&)> take) {
    const ChannelLog::Loaded loaded = log_.Load(segments_);
    segments_.clear();
    bytes_.clear();
    if (loaded.malformed) {
      Throw(Failed(absl::StrCat("the backup is malformed: in shard ", shard_,
                                ", the log of calls cannot be read")));
    }
    for (HeldLetter* letter : loaded.letters) {
      take(*letter);
      log_.Remove(*letter);
    }
  }
  const ChannelLog& log() const { return log_; }  // Has its numbers once Replay() has begun.

 private:
  const ShardId shard_;
  ChannelLog log_;
  std::deque<std::string> bytes_;
  ChannelLog::Segments segments_;
};

}  // namespace troupe
