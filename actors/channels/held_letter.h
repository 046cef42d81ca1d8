// HeldLetter: a letter for which a shard is responsible. LetterQueue: such letters in order.
//
// The shard's ChannelLog owns the letters. Each is in at most one queue.
#pragma once

#include <cstdint>
#include <list>
#include <utility>

#include "troupe/actors/channels/letter.h"

namespace troupe {

class HeldLetter : public Letter {
 public:
  explicit HeldLetter(Letter letter) : Letter(std::move(letter)) {}

  absl::Time deadline = absl::InfiniteFuture();  // If it is timed(), by the clock of this node.
  bool has_run = false;                          // Its outcome is its method's, and no refusal.
  bool dropped = false;      // By an operator or an erasure, so it does not become a dead letter.
  uint32_t waits_since = 0;  // For its actor. In milliseconds, which wrap.

 private:
  friend class ChannelLog;
  friend class LetterQueue;

  HeldLetter* next_ = nullptr;
  RecycledList<HeldLetter>::iterator place_;
  uint64_t serial_ = 0;   // Rises in the order in which the shard has got its letters.
  uint64_t segment_ = 0;  // Of the log. 0 if the letter is not in the log yet.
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
  // Puts a letter back among those that the shard has got before and after it.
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
