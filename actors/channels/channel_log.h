// ChannelLog: the replicated memory of a shard's channels (docs/channels.md C1). It owns all
// letters that the shard holds: unconfirmed outgoing calls, incoming calls that have not run yet,
// the steps of journals, stored answers and dead letters. It also has the last number that the
// shard has taken from each sender.
//
// The primary works on the letters in memory. For the replicas, Write() turns the changes since the
// last batch into entries, and appends them to a *segment*, which is a row that belongs to no
// actor. A new primary calls Load() to replay all segments. For example:
//
//   batch 7:  Add(a), Add(b), Remove(b)    appends "letter 1: a"; b is never written
//   batch 8:  Remove(a), SetTaken(s, n)    appends "removed 1" and "taken from s: n"
//
// If more than half of the log is outdated, Write() deletes the oldest segment, and appends its
// live entries again.
//
// Does no I/O and reads no clock. Not thread-safe. Source: Rosenblum and Ousterhout, "The Design
// and Implementation of a Log-Structured File System", 1992.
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
  // `sender` is a new random id, which the shard uses unless Load() finds an older one.
  ChannelLog(ShardId shard, SenderId sender) : shard_(shard), sender_(sender & ~kClientBit) {}
  KJ_DISALLOW_COPY(ChannelLog);

  // ---- Loading

  static bool IsSegment(const ActorId& row);
  using Segments = std::map<ActorId, std::string_view>;  // The bytes of each segment, by its row.
  static Segments Find(const ActorStore& store);
  // Returns a segment without the letters, also removed ones, whose targets have one of the
  // `types`. Throws if it is malformed.
  static std::string WithoutLettersTo(const std::vector<uint64_t>& types, std::string_view segment);
  struct Loaded {
    std::vector<HeldLetter*> letters;  // In the order in which they were added.
    bool malformed = false;            // A part of the log could not be read, and was skipped.
  };
  // Replays the segments of an earlier primary. Must be called before any change, if at all.
  // `written` is the time of that primary's last Write(), by the clock of this node.
  Loaded Load(const Segments& segments, absl::Time written = {});

  // ---- Letters

  SenderId sender() const { return sender_; }
  // Returns true if the log has calls or answers that are on their way (Letter::travels()).
  bool has_letters() const { return travelling_ > 0; }
  // Returns true if a letter has a deadline. Otherwise Write() ignores the time.
  bool has_timed() const { return timed_ > 0; }

  // Returns the size of the letters that were added since the last Write().
  size_t fresh_bytes() const { return fresh_bytes_; }
  // The result stays valid until it is passed to Remove(), which destroys it.
  HeldLetter& Add(Letter letter);
  void Remove(HeldLetter& letter);

  // ---- Taken numbers, by which a shard recognizes duplicates (C3, C7)

  // Returns (0, 0) for an unknown sender. For a client, `epoch` is the high half of its id, and
  // `seq` is the number of a sending.
  LetterNumber TakenFrom(SenderId sender) const;
  void SetTaken(SenderId sender, LetterNumber number);
  // Forgets the number in memory only. A later Load() may find it again, which does no harm.
  void ForgetTaken(SenderId sender) { taken_.erase(sender); }
  // Forgets the number of each shard that can no longer send a letter up to that number (C6).
  void ForgetTaken(const Floors& floors);
  // Calls visit(SenderId, LetterNumber) for each client, in no certain order.
  template <typename Visit>
  void ForEachClient(Visit visit) const {
    for (const auto& [sender, taken] : taken_) {
      if (sender >= kClientBit) visit(sender, taken.number);
    }
  }

  // ---- Marks: two numbers that the shard keeps under a name, for as long as it lives. They are
  // stored like the taken number of a sender that does not exist, and no backup restores them.

  // Returns (0, 0) if there is no such mark.
  LetterNumber ReadMark(uint64_t name) const { return TakenFrom(name & ~kClientBit); }
  void WriteMark(uint64_t name, LetterNumber value) { SetTaken(name & ~kClientBit, value); }

  // ---- Writing

  // Gives `take` the changes of the segments for one batch. Returns false if there are none.
  bool Write(ActorSource::Take take, absl::Time now = {});
  // Returns true if a batch is worthwhile even without new letters, because the replicas still have
  // letters that are gone, or because a segment is due to be deleted.
  bool IsUntidy() const { return unwritten_ || !removed_.empty() || MustDropOldest(); }
  // Makes the next batches replace all present segments, if a letter in them has been removed since
  // the last Renew(). Else a quiet shard would keep the bytes of old calls for ever (P6.32).
  void Renew();

 private:
  enum class EntryKind : uint8_t;
  struct Segment {
    uint64_t number = 0;
    ActorId row;
    size_t bytes = 0;
    RecycledString unwritten = {};  // The end of the segment, which is in no batch yet.
  };
  struct Taken {
    LetterNumber number;
    uint64_t segment = 0;  // The segment with this number, or 0 if it is not written yet.
  };

  void Replay(std::string_view bytes, std::map<uint64_t, HeldLetter*>& letters);
  void Count(const Letter& letter, int change);
  void Forget(HeldLetter& letter);
  void BeginSegment();
  uint64_t Append(EntryKind kind, uint64_t key, std::string_view body = {},
                  std::string_view rest_of_body = {});
  void Append(HeldLetter& letter);
  void Append(SenderId sender, Taken& taken);
  bool MustDropOldest() const;
  void DropOldest(ActorSource::Take take);

  const ShardId shard_;
  SenderId sender_;
  RecycledList<HeldLetter> fresh_;            // Added since the last batch.
  RecycledList<HeldLetter> logged_;           // In the order of the log.
  absl::InlinedVector<uint64_t, 4> removed_;  // Serials of logged letters gone since that batch.
  size_t fresh_bytes_ = 0;
  uint64_t serials_ = 0;   // The highest serial so far.
  size_t travelling_ = 0;  // How many letters have travels() true, and how many timed().
  size_t timed_ = 0;
  // The clocks of two nodes cannot be compared, so deadlines are written by a clock of the log's
  // own, which goes on through failovers. This is the time of this node at which that clock showed
  // zero.
  absl::Time origin_;
  absl::flat_hash_map<SenderId, Taken> taken_;
  absl::InlinedVector<SenderId, 2> newly_taken_;  // Those whose numbers the next batch must write.
  RecycledList<Segment> segments_;                // The oldest is first.
  bool has_gone_ = false;                         // A logged letter has gone since Renew().
  uint64_t renewed_ = 0;                          // The segments up to this number must be dropped.
  size_t bytes_ = 0;                              // Of all segments.
  size_t letter_bytes_ = 0;                       // Of the letters in logged_, as they are stored.
  size_t unwritten_ = 0;  // The bytes that were appended since the last batch.
};

}  // namespace troupe
