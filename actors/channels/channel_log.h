// ChannelLog: all that a shard must not forget of its channels: the letters that it holds, among
// them journals and stored answers, and the last number that it has taken from each sender
// (docs/channels.md C1).
//
// Does no I/O and reads no clock. The replicas keep a log of the changes, in rows that belong to no
// actor, the *segments*. A batch appends to the newest one. A letter that comes and goes between
// two batches is never written. If more than half of the log is outdated, the oldest segment is
// deleted, and what still counts in it is appended again. Source: Rosenblum and Ousterhout, "The
// Design and Implementation of a Log-Structured File System", 1992.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "troupe/actors/channels/floors.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/actors/replication/actor_source.h"
#include "troupe/actors/replication/actor_store.h"

namespace troupe {

class ChannelLog {
 public:
  // `sender` counts unless Load() finds another.
  ChannelLog(ShardId shard, SenderId sender) : shard_(shard), sender_(sender & ~kClientBit) {}
  KJ_DISALLOW_COPY(ChannelLog);

  static bool IsSegment(const ActorId& row);
  using Segments = std::map<ActorId, std::string_view>;
  static Segments Find(const ActorStore& store);
  struct Loaded {
    std::vector<HeldLetter*> letters;  // In the order in which they were added.
    bool malformed = false;            // Then a part of the log was skipped.
  };
  // Must be called first, if at all. `written` is the time of the last Write(), by this clock.
  Loaded Load(const Segments& segments, absl::Time written = {});

  SenderId sender() const { return sender_; }
  bool has_letters() const { return travelling_ > 0; }
  bool has_timed() const { return timed_ > 0; }  // Otherwise Write() needs no time.

  size_t fresh_bytes() const { return fresh_bytes_; }  // Of the letters for the next batch.
  HeldLetter& Add(Letter letter);
  void Remove(HeldLetter& letter);  // Destroys it.

  LetterNumber TakenFrom(SenderId sender) const;
  void SetTaken(SenderId sender, LetterNumber number);
  void ForgetTaken(SenderId sender) { taken_.erase(sender); }  // Load() may find it again.
  void ForgetTaken(const Floors& floors);  // Likewise for all that these cover (C6).
  template <typename Visit>
  void ForEachClient(Visit visit) const {
    for (const auto& [sender, taken] : taken_) {  // In no certain order.
      if (sender >= kClientBit) visit(sender, taken.number);
    }
  }

  // Gives `take` the changes of the segments for one batch. Returns false if there are none.
  bool Write(ActorSource::Take take, absl::Time now = {});
  // Returns true if the replicas keep letters that are gone, or too much of the log.
  bool IsUntidy() const { return unwritten_ || !removed_.empty() || MustDropOldest(); }
  // Lets the next batches replace all segments, if they may have the bytes of a letter that is
  // gone.
  void Renew();

 private:
  enum class EntryKind : uint32_t;
  struct Segment {
    uint64_t number = 0;
    ActorId row;
    size_t bytes = 0;
    RecycledString unwritten = {};  // Its last bytes.
  };
  struct Taken {
    LetterNumber number;
    uint64_t segment = 0;  // 0 if the log lacks this number.
  };

  void Replay(std::string_view bytes, std::map<uint64_t, HeldLetter*>& letters);
  void Count(const Letter& letter, int change);
  void Forget(HeldLetter& letter);
  void BeginSegment();
  uint64_t Append(EntryKind kind, uint64_t key, std::string_view body = {});
  void Append(HeldLetter& letter);
  void Append(SenderId sender, Taken& taken);
  bool MustDropOldest() const;
  void DropOldest(ActorSource::Take take);

  const ShardId shard_;
  SenderId sender_;
  RecycledList<HeldLetter> fresh_;            // Added since the last batch.
  RecycledList<HeldLetter> logged_;           // In the order of the log.
  absl::InlinedVector<uint64_t, 4> removed_;  // The serials of those that have gone since then.
  size_t fresh_bytes_ = 0;
  uint64_t serials_ = 0;
  size_t travelling_ = 0;  // How many letters travel(), and how many are timed().
  size_t timed_ = 0;
  // The log has a clock of its own, which goes on through failovers. This is when it showed zero.
  absl::Time origin_;
  absl::flat_hash_map<SenderId, Taken> taken_;
  absl::InlinedVector<SenderId, 2> newly_taken_;
  RecycledList<Segment> segments_;
  bool has_gone_ = false;    // A logged letter has gone since Renew().
  uint64_t renewed_ = 0;     // The segments up to this number must be dropped.
  size_t bytes_ = 0;         // Of all segments.
  size_t letter_bytes_ = 0;  // Of the entries of logged_.
  size_t unwritten_ = 0;     // The bytes that were appended since the last batch.
};

}  // namespace troupe
