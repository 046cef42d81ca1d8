#include "troupe/actors/channels/channel_log.h"

#include <kj/debug.h>
#include <algorithm>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/varint.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/invariant.h"

namespace troupe {

// An entry is three varints and a body. The varints are its kind, its key and the size of the body.
// The log knows each letter by its *serial*, which counts the letters in the order in which the
// shard has got them.
enum class ChannelLog::EntryKind : uint8_t {
  kSender,   // Begins each segment. The key is this shard's SenderId.
  kLetter,   // The key is the serial, and the body the letter, with a PackedHead.
  kRemoved,  // The key is the serial.
  kTaken,    // The key is a SenderId, and the body a LetterNumber.
  kClock,    // Ends a batch while letters are timed. The key is the time in milliseconds.
};

namespace {

constexpr size_t kTakenEntryBytes = 2 + kVarintBytesMax + sizeof(LetterNumber);
constexpr size_t kSegmentBytes = 64 << 10;  // The entry that reaches this size is the last.
static_assert(kSegmentBytes + kCallBytesMax + 4 * kFrameRestBytes <= kStoredBytesMax);
constexpr size_t kOutdatedBytesKept = 8 << 10;  // So few outdated bytes are not worth a cleaning.
constexpr size_t kCleanedBytesMin = 1 << 20;    // Any batch may append this much again.
constexpr std::string_view kOwnerOfSegments = "channels";

ActorId RowOfSegment(uint64_t number) {
  return RowId{{0, std::string(kOwnerOfSegments)}, number}.Encode();
}

// The head of a letter without its words that are zero. Two bytes come first, whose bits say which
// words follow. A stored answer has no postmark, method or actors, so 8 of its 10 words are zero.
class PackedHead {
 public:
  explicit PackedHead(const Letter& letter) {
    uint16_t present = 0;
    size_t size = sizeof present;
#pragma GCC unroll 10
    for (size_t i = 0; i < kWords; ++i) {
      uint64_t word;
      std::memcpy(&word, letter.bytes().data() + i * sizeof word, sizeof word);
      if (word == 0) continue;
      std::memcpy(bytes_ + size, &word, sizeof word);
      size += sizeof word;
      present |= 1 << i;
    }
    std::memcpy(bytes_, &present, sizeof present);
    size_ = size;
  }
  std::string_view bytes() const { return {bytes_, size_}; }

  // Returns the letter whose packed head and other bytes are in `body`. Throws if it is malformed.
  static Letter Unpack(std::string_view body) {
    uint16_t present;
    KJ_REQUIRE(TakeFlat(body, present));
    std::vector<uint64_t> words(kWords + body.size() / sizeof(uint64_t));
    for (size_t i = 0; i < kWords; ++i)
      KJ_REQUIRE((present >> i & 1) == 0 || TakeFlat(body, words[i]));
    KJ_REQUIRE(body.size() % sizeof(uint64_t) == 0);
    char* const bytes = reinterpret_cast<char*>(words.data());
    std::string_view whole(bytes,
                           Letter::kHeadBytes + body.copy(bytes + Letter::kHeadBytes, body.size()));
    const Letter letter = Letter::Take(whole);
    KJ_REQUIRE(whole.empty());
    letter.Check();
    return letter.Copy();
  }

 private:
  static constexpr size_t kWords = Letter::kHeadBytes / sizeof(uint64_t);
  char bytes_[2 + Letter::kHeadBytes];
  size_t size_;
};

}  // namespace

// ---- Reading

bool ChannelLog::IsSegment(const ActorId& row) {
  const auto id = RowId::Decode(row);
  return id && id->id > 0 && row == RowOfSegment(id->id);
}

ChannelLog::Segments ChannelLog::Find(const ActorStore& store) {
  Segments out;
  store.Scan(IdRange::ShardsOwnRows(), [&out](const ActorId& row, const StoredActor& stored) {
    if (IsSegment(row) && !stored.tombstone()) out.emplace(row, stored.books);
    return true;
  });
  return out;
}

std::string ChannelLog::WithoutLettersTo(const std::vector<uint64_t>& types,
                                         std::string_view segment) {
  std::string out;
  for (VarintReader in(segment); !in.rest().empty();) {
    const std::string_view entry = in.rest();
    const bool is_letter = in.Number() == static_cast<uint64_t>(EntryKind::kLetter);
    in.Number();  // The key.
    const std::string_view body = in.Bytes(in.Number());
    KJ_REQUIRE(in.ok(), "the log of calls is malformed");
    if (is_letter && std::ranges::count(types, PackedHead::Unpack(body).target().type) > 0)
      continue;
    out += entry.substr(0, entry.size() - in.rest().size());
  }
  return out;
}

ChannelLog::Loaded ChannelLog::Load(const Segments& segments, absl::Time written) {
  // New letters get their serials after the loaded ones, or they would replace these (C1).
  TROUPE_INVARIANT(fresh_.empty(), shard_);
  Loaded out;
  std::map<uint64_t, HeldLetter*> letters;
  for (const auto& segment : segments) {
    segments_.push_back({RowId::Decode(segment.first)->id, segment.first, segment.second.size()});
    bytes_ += segment.second.size();
    out.malformed |= kj::runCatchingExceptions([&] { Replay(segment.second, letters); }) != nullptr;
  }
  if (out.malformed) BeginSegment();  // Nobody could read what follows the malformed entry.
  // Replay() has set origin_ as if the last batch had been written at the time zero.
  origin_ += written - absl::Time();
  for (const auto& [serial, letter] : letters) {
    if (letter->timed()) letter->deadline = origin_ + letter->time();
    Count(*letter, 1);
    out.letters.push_back(letter);
  }
  return out;
}

// Applies the entries of the newest segment in segments_. `letters` has the live letters by serial.
// Throws at the first malformed entry.
void ChannelLog::Replay(std::string_view bytes, std::map<uint64_t, HeldLetter*>& letters) {
  using enum EntryKind;
  const uint64_t segment = segments_.back().number;
  for (VarintReader in(bytes); !in.rest().empty();) {
    const uint64_t number_of_kind = in.Number(), key = in.Number();
    std::string_view body = in.Bytes(in.Number());
    KJ_REQUIRE(in.ok() && number_of_kind <= static_cast<uint64_t>(kClock));
    const auto kind = static_cast<EntryKind>(number_of_kind);
    if (kind == kSender) {
      sender_ = key;
    } else if (kind == kClock) {
      origin_ = absl::Time() - absl::Milliseconds(static_cast<int64_t>(key));
    } else if (LetterNumber number; kind == kTaken) {
      KJ_REQUIRE(TakeFlat(body, number));
      taken_[key] = {number, segment};
    } else {
      serials_ = std::max(serials_, key);
      // A letter is in the log twice if it was appended again while its old segment still existed.
      if (auto earlier = letters.extract(key)) Forget(*earlier.mapped());
      if (kind == kRemoved) continue;
      HeldLetter& letter = *(letters[key] = &logged_.emplace_back(PackedHead::Unpack(body)));
      letter.place_ = std::prev(logged_.end());
      letter.serial_ = key;
      letter.segment_ = segment;
      letter.logged_bytes_ = static_cast<uint32_t>(body.size());
      letter_bytes_ += letter.logged_bytes_;
    }
  }
}

// ---- Changes

void ChannelLog::Count(const Letter& letter, int change) {
  if (letter.travels()) travelling_ += change;
  if (letter.timed()) timed_ += change;
}

HeldLetter& ChannelLog::Add(Letter letter) {
  Count(letter, 1);
  HeldLetter& held = fresh_.emplace_back(std::move(letter));
  held.place_ = std::prev(fresh_.end());
  held.serial_ = ++serials_;
  fresh_bytes_ += held.bytes().size();
  return held;
}

void ChannelLog::Remove(HeldLetter& letter) {
  // The letter must be the one that this log owns, and not a copy, or it would stay (C1).
  TROUPE_INVARIANT(&*letter.place_ == &letter, shard_, letter.serial_);
  Count(letter, -1);
  if (letter.segment_ == 0) {
    fresh_bytes_ -= letter.bytes().size();
    return (void)fresh_.erase(letter.place_);
  }
  removed_.push_back(letter.serial_);
  Forget(letter);
}

// Destroys a letter that is in a segment.
void ChannelLog::Forget(HeldLetter& letter) {
  has_gone_ = true;
  letter_bytes_ -= letter.logged_bytes_;
  logged_.erase(letter.place_);
}

LetterNumber ChannelLog::TakenFrom(SenderId sender) const {
  const auto found = taken_.find(sender);
  return found == taken_.end() ? LetterNumber() : found->second.number;
}

void ChannelLog::SetTaken(SenderId sender, LetterNumber number) {
  const auto [at, is_new] = taken_.try_emplace(sender);
  if (is_new || at->second.segment != 0) newly_taken_.push_back(sender);
  at->second = {number};
}

void ChannelLog::ForgetTaken(const Floors& floors) {
  absl::erase_if(taken_, [&floors](const auto& taken) {
    return taken.first < kClientBit && taken.second.number <= floors.Of(taken.first);
  });
  if (taken_.capacity() > 4 * taken_.size() + 16) taken_.rehash(0);
}

// ---- Writing

void ChannelLog::BeginSegment() {
  const uint64_t number = segments_.empty() ? 1 : segments_.back().number + 1;
  segments_.push_back({number, RowOfSegment(number)});
  Append(EntryKind::kSender, sender_);
}

// Appends one entry to the newest segment, or to a new one if that is full. Returns the number of
// the segment.
uint64_t ChannelLog::Append(EntryKind kind, uint64_t key, std::string_view body,
                            std::string_view rest_of_body) {
  constexpr size_t kUsualBatchBytes = 400;
  if (segments_.empty() || segments_.back().bytes >= kSegmentBytes) BeginSegment();
  Segment& segment = segments_.back();
  if (segment.unwritten.empty())
    segment.unwritten.reserve(kUsualBatchBytes + std::min(fresh_bytes_ * 5 / 4, kSegmentBytes));
  char head[3 * kVarintBytesMax];
  const size_t body_bytes = body.size() + rest_of_body.size();
  const size_t head_bytes = PutVarints(head, static_cast<uint8_t>(kind), key, body_bytes) - head;
  segment.unwritten.append(head, head_bytes);
  if (!body.empty()) segment.unwritten += body;
  if (!rest_of_body.empty()) segment.unwritten += rest_of_body;
  const size_t bytes = head_bytes + body_bytes;
  segment.bytes += bytes;
  bytes_ += bytes;
  unwritten_ += bytes;
  return segment.number;
}

void ChannelLog::Append(HeldLetter& letter) {
  const PackedHead head(letter);
  const std::string_view rest = letter.bytes().substr(Letter::kHeadBytes);
  letter_bytes_ -= letter.logged_bytes_;
  letter.logged_bytes_ = static_cast<uint32_t>(head.bytes().size() + rest.size());
  letter_bytes_ += letter.logged_bytes_;
  logged_.splice(logged_.end(), letter.segment_ == 0 ? fresh_ : logged_, letter.place_);
  letter.segment_ = Append(EntryKind::kLetter, letter.serial_, head.bytes(), rest);
  if (letter.timed()) letter.SetTimeInCopy(letter.deadline - origin_, segments_.back().unwritten);
}

void ChannelLog::Append(SenderId sender, Taken& taken) {
  const LetterNumber& number = taken.number;
  taken.segment =
      Append(EntryKind::kTaken, sender, {reinterpret_cast<const char*>(&number), sizeof number});
}

void ChannelLog::Renew() {
  if (std::exchange(has_gone_, false)) renewed_ = segments_.back().number;
}

bool ChannelLog::MustDropOldest() const {
  if (!segments_.empty() && segments_.front().number <= renewed_) return true;
  const size_t taken_bytes = taken_.size() * kTakenEntryBytes;
  return bytes_ > 2 * (letter_bytes_ + taken_bytes) + kOutdatedBytesKept;
}

// Appends the live letters and numbers of the oldest segment again, and deletes that segment. Both
// happen in one batch, so no replica ever lacks them.
void ChannelLog::DropOldest(ActorSource::Take take) {
  if (segments_.size() == 1) BeginSegment();
  const Segment& oldest = segments_.front();
  while (!logged_.empty() && logged_.front().segment_ == oldest.number) Append(logged_.front());
  RecycledVector<std::pair<SenderId, Taken*>> senders;
  for (auto& [sender, taken] : taken_) {
    if (taken.segment == oldest.number) senders.emplace_back(sender, &taken);
  }
  std::ranges::sort(senders);  // A simulation must write the same bytes each time.
  for (const auto& [sender, taken] : senders) Append(sender, *taken);
  take(oldest.row, {.removed = true});
  bytes_ -= oldest.bytes;
  segments_.pop_front();
  // The remaining segments have every letter that the shard still holds (C1).
  TROUPE_INVARIANT(!segments_.empty() && bytes_ >= letter_bytes_, shard_, bytes_, letter_bytes_);
}

bool ChannelLog::Write(ActorSource::Take take, absl::Time now) {
  for (const uint64_t serial : removed_) Append(EntryKind::kRemoved, serial);
  removed_.clear();
  while (!fresh_.empty()) Append(fresh_.front());
  fresh_bytes_ = 0;
  for (const SenderId sender : newly_taken_) {
    if (const auto at = taken_.find(sender); at != taken_.end()) Append(sender, at->second);
  }
  newly_taken_.clear();
  if (!IsUntidy()) return false;
  // Cleaning may append twice as much as the batch has brought. So it outruns the growth of the
  // log, but does not make a small batch huge.
  for (const size_t most = 3 * unwritten_ + kCleanedBytesMin;
       MustDropOldest() && unwritten_ < most;)
    DropOldest(take);
  if (timed_ > 0) Append(EntryKind::kClock, absl::ToInt64Milliseconds(now - origin_));
  for (auto at = segments_.rbegin(); at != segments_.rend() && !at->unwritten.empty(); ++at) {
    const RecycledString appended = std::move(at->unwritten);
    take(at->row, {.appended = appended});
  }
  unwritten_ = 0;
  return true;
}

}  // namespace troupe
