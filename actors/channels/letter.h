// Letter: a message from one actor to another, such as a call or an answer (docs/channels.md). A
// shard also uses letters for the other records of its ChannelLog.
//
// A letter is one block of bytes, which is the same in memory, on the wire and on the replicas. It
// has a head, the names of both actors, metadata, a *note* whose form depends on its kind
// (notes.h), and the parameters.
//
// A plain value. Copies share the bytes.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "troupe/actors/call_metadata.h"
#include "troupe/actors/replication/actor_update.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// The epoch in which the sender has numbered a letter, and a counter within that epoch (C2).
using LetterNumber = Version;
// The id under which a shard numbers its letters. It is random and is kept in the shard's log, so a
// shard that has lost its letters has a new one (C2).
using SenderId = uint64_t;
inline constexpr SenderId kClientBit = SenderId{1} << 63;  // Is set in the ids of clients only.

class Letter {
 public:
  enum class Kind : uint8_t {
    kCall,      // A one-way call.
    kReturned,  // A part's one-way call that has failed, on its way back. See kWhyReturned.
    kHasRun,  // Tells a shard that one of its letters has run. The parameters are its number (C18).
    // The others always have a note (notes.h).
    kAsk,     // A call whose caller waits.
    kAnswer,  // The answer to a kAsk.
    // These never leave their shard.
    kStep,    // One step of a journal.
    kStored,  // The stored answer to a client's call.
    kKey,     // The stored answer to a call with an idempotency key.
    kDead,    // See dead_letters.h.
    kWill,    // See wills.h.
  };
  // Written by the shard that sends the letter.
  struct Postmark {
    SenderId sender = 0;
    LetterNumber number = {};
    ShardId from = 0;
    ShardId to = 0;
  };
  struct Content {
    ActorView caller = {};
    ActorView target = {};
    uint64_t interface_id = 0;
    uint16_t method_id = 0;
    kj::ArrayPtr<const capnp::word> params = nullptr;
    CallMetadata metadata = {};
    Kind kind = Kind::kCall;
    // Names a one-way call by the call that has sent it. Unlike id(), it stays the same if a crash
    // undoes the sending turn and that turn runs again. So a crash can be blamed on it (P8.4).
    uint64_t descent = 0;
    std::string_view note = {};
  };

  static constexpr size_t kHeadBytes = 80;  // bytes() begins with the head.

  explicit Letter(const Content& content);  // The keys must be within their limit.
  // Removes one letter from `in`, which is aligned to words. The letter borrows its bytes. Throws
  // FAILED if its sizes do not fit.
  static Letter Take(std::string_view& in);
  void Check() const;   // Throws kj::Exception if any part is malformed.
  Letter Copy() const;  // Returns a letter with bytes of its own.
  // Changes the bytes in place, so the letter must not borrow them.
  void Stamp(const Postmark& postmark) { const_cast<Head&>(head()).postmark = postmark; }

  std::string_view bytes() const { return bytes_; }
  const Postmark& postmark() const { return head().postmark; }
  LetterNumber number() const { return postmark().number; }
  Id128 id() const { return {postmark().sender + number().epoch, number().seq}; }  // Unique.
  Kind kind() const { return head().kind; }
  // Returns true if the letter is one-way, so that no answer follows.
  bool told() const { return kind() < Kind::kAsk; }
  // Returns true for calls and answers, and false for the records that stay in their shard.
  bool travels() const { return kind() < Kind::kStep; }
  // Returns true if a shard takes the letter even while its disks are full. See also kUrgent.
  bool urgent() const {
    return (head().lane & kUrgentLane) != 0 || kind() == Kind::kHasRun || kind() == Kind::kAnswer;
  }
  bool has_note() const { return head().note_words > 0; }
  // The caller must know from kind() which note the letter has. Check() has verified its size.
  template <typename Note>
  const Note& note() const {
    return *reinterpret_cast<const Note*>(words().begin() - head().note_words);
  }
  // Returns true if the note begins with a deadline in milliseconds, which time() returns. In a
  // parcel it counts from the sending, and in a ChannelLog by the clock of the log.
  bool timed() const {
    return kind() == Kind::kKey || (kind() == Kind::kAsk && note<int64_t>() != INT64_MAX);
  }
  // True for an awaited call without a deadline. Its shard retries it like a one-way call.
  bool patient() const { return kind() == Kind::kAsk && !timed(); }
  absl::Duration time() const { return absl::Milliseconds(note<int64_t>()); }
  // Sets the deadline in a copy of bytes() that was just appended to the buffer `ends_with_copy`.
  // The letter itself does not change.
  void SetTimeInCopy(absl::Duration time, std::span<char> ends_with_copy) const;
  size_t params_bytes() const { return head().params_bytes; }
  ActorView target() const {
    return {head().target_type, {bytes_.data() + sizeof(Head), head().target_bytes}};
  }
  Content content() const;  // Borrows from this letter.
  Payload params() const { return {owner_, words()}; }
  // Returns bytes that name the letter's lane. Letters of one lane run in order. They have the same
  // caller, target and urgency, and are all one-way or all awaited.
  std::string_view lane() const;

 private:
  static constexpr uint8_t kUrgentLane = 1, kAwaitedLane = 2;
  // After the head come the key of the target, that of the caller, the metadata, zeros up to a
  // whole word, the note, and the parameters.
  struct Head {
    Postmark postmark;
    uint64_t descent;
    uint64_t interface_id;
    uint32_t params_bytes;
    uint16_t method_id;
    uint16_t metadata_bytes;
    uint16_t note_words;
    Kind kind;
    uint8_t lane;  // kUrgentLane and kAwaitedLane. lane() is the bytes from here through both keys.
    uint16_t target_bytes;
    uint16_t caller_bytes;
    uint64_t target_type;
    uint64_t caller_type;

    size_t letter_bytes() const;
  };

  Letter() = default;
  char* Allocate(size_t bytes);
  kj::ArrayPtr<const capnp::word> words() const {  // Of the parameters.
    const auto* const end = reinterpret_cast<const capnp::word*>(bytes_.data() + bytes_.size());
    return {end - head().params_bytes / sizeof *end, end};
  }
  const Head& head() const { return *reinterpret_cast<const Head*>(bytes_.data()); }

  std::shared_ptr<const void> owner_;
  std::string_view bytes_;
};

// The only key in the metadata of a returned letter. Its value is the text of the error.
inline constexpr std::string_view kWhyReturned = "error";

// Metadata as a letter stores it. DecodeEntries() throws FAILED if it is malformed.
std::string EncodeEntries(const CallMetadata& metadata);
CallMetadata DecodeEntries(std::string_view in);

}  // namespace troupe
