// HeldLetter: a letter for which a shard is responsible. LetterQueue: a queue of such letters.
//
// The shard's ChannelLog owns the letters. A queue only links them, without allocating, so each
// letter can be in at most one queue at a time.
#pragma once

#include <cstdint>
#include <list>
#include <utility>

#include "troupe/actors/channels/letter.h"

namespace troupe {

class HeldLetter : public Letter {
 public:
  explicit HeldLetter(Letter letter) : Letter(std::move(letter)) {}

  absl::Time deadline = absl::InfiniteFuture();  // For a timed() letter, by this node's clock.
  bool has_run = false;  // Its method has run, so an error is the method's own and no refusal.
  bool dropped = false;  // An operator or an erasure has ended it, so it leaves no dead letter.
  bool is_held_until_run = false;  // By the Outbox, see HoldsUntilRun().
  uint32_t waits_since = 0;  // When it began to wait for its actor, in milliseconds that wrap.

 private:
  friend class ChannelLog;
  friend class LetterQueue;

  uint32_t logged_bytes_ = 0;                 // Its size in the segment that has it.
  HeldLetter* next_ = nullptr;                // In its LetterQueue.
  RecycledList<HeldLetter>::iterator place_;  // In the list of the ChannelLog that owns it.
  uint64_t serial_ = 0;   // Rises in the order in which the shard has got its letters.
  uint64_t segment_ = 0;  // The segment of the log that has it, or 0 if it is not written yet.
};

class LetterQueue {
 public:
  bool empty() const { return first_ == nullptr; }
  size_t bytes() const { return bytes_; }
  HeldLetter& front() const { return *first_; }
  HeldLetter& back() const { return *last_; }
  size_t size() const { return size_; }

  void Push(HeldLetter& letter) {
    letter.next_ = nullptr;
    (empty() ? first_ : last_->next_) = &letter;
    last_ = &letter;
    ++size_;
    bytes_ += letter.bytes().size();
  }
  HeldLetter& Pop() {
    --size_;
    bytes_ -= first_->bytes().size();
    return *std::exchange(first_, first_->next_);
  }
  void PushFront(HeldLetter& letter) {
    if (empty()) last_ = &letter;
    letter.next_ = std::exchange(first_, &letter);
    ++size_;
    bytes_ += letter.bytes().size();
  }
  // Puts a letter back at its place, in the order in which the shard has got its letters.
  void Insert(HeldLetter& letter) {
    LetterQueue earlier;
    while (!empty() && first_->serial_ < letter.serial_) earlier.Push(Pop());
    earlier.Push(letter);
    PushFront(earlier);
  }
  void PushFront(LetterQueue earlier) {
    if (earlier.empty()) return;
    if (empty()) last_ = earlier.last_;
    earlier.last_->next_ = std::exchange(first_, earlier.first_);
    size_ += earlier.size_;
    bytes_ += earlier.bytes_;
  }

 private:
  HeldLetter* first_ = nullptr;
  HeldLetter* last_ = nullptr;
  size_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace troupe
