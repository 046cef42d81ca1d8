#include "troupe/rpc/small_message.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace troupe {

kj::ArrayPtr<capnp::word> SmallMessage::allocateSegment(unsigned words_min) {
  constexpr unsigned kSegmentWordsMax = (1u << 29) - 1;  // The limit of Cap'n Proto.
  const unsigned words = std::max(words_min, next_words_);
  const bool first = !std::exchange(has_segment_, true);
  next_words_ = first ? words : std::min(next_words_ + words, kSegmentWordsMax);
  if (first && words <= kInlineWords) {
    std::memset(inline_, 0, sizeof inline_);
    return {reinterpret_cast<capnp::word*>(inline_), words};
  }
  void* const segment = on_heap_.emplace_back(std::calloc(words, sizeof(capnp::word))).get();
  if (segment == nullptr) throw std::bad_alloc();
  return {static_cast<capnp::word*>(segment), words};
}

}  // namespace troupe
