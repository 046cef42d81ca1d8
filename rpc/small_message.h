// SmallMessage: a Cap'n Proto message builder that needs no heap memory for its first 512 bytes.
// WriteFramed(): passes on the bytes of a message in standard framing.
//
// Use SmallMessage instead of capnp::MallocMessageBuilder on the paths of calls. That class clears
// 8 KiB of heap memory for each message. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <vector>

#include "capnp/message.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class SmallMessage final : public capnp::MessageBuilder {
 public:
  static constexpr unsigned kInlineWords = 64;

  // If `first_segment_words` is above kInlineWords, the first segment is on the heap, too. The
  // segments have the same sizes as those of a capnp::MallocMessageBuilder with this argument.
  explicit SmallMessage(unsigned first_segment_words = kInlineWords)
      : next_words_(first_segment_words) {}

  kj::ArrayPtr<capnp::word> allocateSegment(unsigned words_min) override;

  // Returns the message in standard framing. Does not copy a large last segment, but shares it with
  // the payload. So the message must not be changed afterwards.
  Payload Finish();

 private:
  // Each segment on the heap is allocated with this many spare words in front of it. Finish()
  // copies the segment table and all earlier segments into the spare words of the last segment, if
  // they fit. The message is then contiguous, although its last segment was not copied.
  static constexpr unsigned kHeadWords = kInlineWords + 8;

  struct Free {
    void operator()(void* memory) const { std::free(memory); }
  };

  uint64_t inline_[kInlineWords];  // Cleared when it is used.
  std::vector<std::unique_ptr<uint64_t, Free>> on_heap_;
  std::shared_ptr<const void> shared_;  // The segment that Finish() has shared with a payload.
  unsigned last_words_ = 0;             // The size of the last segment on the heap.
  unsigned next_words_;
  bool has_segment_ = false;
};

// Calls `append(const void* data, size_t bytes)` for each piece of the framed message, in order.
template <typename Append>
void WriteFramed(capnp::MessageBuilder& message, Append append) {
  const auto segments = message.getSegmentsForOutput();
  // Writes Cap'n Proto's segment table, two 32-bit numbers at a time. The table has the segment
  // count minus one, then the size of each segment, then a zero as padding if needed.
  const auto size_of = [&](size_t i) {
    return static_cast<uint32_t>(i < segments.size() ? segments[i].size() : 0);
  };
  for (size_t i = 0; i <= segments.size(); i += 2) {
    const uint32_t pair[] = {i == 0 ? static_cast<uint32_t>(segments.size() - 1) : size_of(i - 1),
                             size_of(i)};
    append(pair, sizeof pair);
  }
  for (const auto segment : segments) append(segment.begin(), segment.asBytes().size());
}

}  // namespace troupe
