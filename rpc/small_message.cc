#include "troupe/rpc/small_message.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace troupe {
namespace {

constexpr unsigned kSharedFromWords = 2048;  // Copying a smaller segment costs little.

}  // namespace

kj::ArrayPtr<capnp::word> SmallMessage::allocateSegment(unsigned words_min) {
  constexpr unsigned kSegmentWordsMax = (1u << 29) - 1;  // The limit of Cap'n Proto.
  const unsigned words = std::max(words_min, next_words_);
  const bool first = !std::exchange(has_segment_, true);
  next_words_ = first ? words : std::min(next_words_ + words, kSegmentWordsMax);
  if (first && words <= kInlineWords) {
    std::memset(inline_, 0, sizeof inline_);
    return {reinterpret_cast<capnp::word*>(inline_), words};
  }
  void* const memory = std::calloc(kHeadWords + words, sizeof(capnp::word));
  if (memory == nullptr) throw std::bad_alloc();
  std::unique_ptr<uint64_t, Free> owner(static_cast<uint64_t*>(memory));
  on_heap_.push_back(std::move(owner));
  last_words_ = words;
  return {static_cast<capnp::word*>(memory) + kHeadWords, words};
}

Payload SmallMessage::Finish() {
  if (last_words_ < kSharedFromWords) return Payload::Of(*this);
  const auto last = getSegmentsForOutput().back();
  const size_t words = capnp::computeSerializedSizeInWords(*this);
  const size_t head = words - last.size();
  uint64_t* const segment = on_heap_.back().get() + kHeadWords;
  // Share the last segment with the payload only if at least 7/8 of it is used, and otherwise copy
  // the message. A payload may be kept for long, and would keep the unused memory allocated.
  const bool full = last.size() >= last_words_ - last_words_ / 8;
  if (static_cast<const void*>(last.begin()) != segment || head > kHeadWords || !full) {
    return Payload::Of(*this);
  }
  WriteFramed(*this, [to = reinterpret_cast<char*>(segment - head)](const void* data,
                                                                    size_t bytes) mutable {
    if (data != to) std::memcpy(to, data, bytes);
    to += bytes;
  });
  shared_ = std::move(on_heap_.back());
  last_words_ = 0;
  return Payload(shared_, {reinterpret_cast<const capnp::word*>(segment - head), words});
}

}  // namespace troupe
