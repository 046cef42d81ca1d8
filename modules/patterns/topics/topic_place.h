// TopicPlace: how far a reader has read a topic. TopicSpan: which messages the topic has.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace troupe {

struct TopicPlace {
  uint64_t log = 0;   // See TopicSpan. 0 stands for any log. Needs all 64 bits.
  uint64_t next = 0;  // The number of the next message. 0: no place yet, so read from now on.
  bool operator==(const TopicPlace&) const = default;
};

struct TopicSpan {
  // Is 0 until the first message. A topic that is erased or lost begins another log, at number 1.
  uint64_t log = 0;
  uint64_t first = 1;
  uint64_t next = 1;
  // A restored topic uses numbers again. So its next message, number `fork`, begins another log,
  // which shares the earlier ones with the log `parent`.
  uint64_t parent = 0;
  uint64_t fork = 0;

  TopicPlace end() const { return {log, next}; }

  struct Located {
    TopicPlace place;
    std::optional<uint64_t> missed = std::nullopt;  // Set after a gap. 0 if its size is not known.
  };
  // Returns where a reader goes on that names any place.
  Located Locate(TopicPlace from) const {
    if (from.next == 0) return {end()};
    if (from.log != log && from.log != 0) {
      if (from.log != parent) return {{log, first}, 0};
      if (from.next > fork) return {{log, std::max(first, fork)}, 0};
    }
    if (from.next > next) return {end(), 0};
    if (from.next < first) return {{log, first}, first - from.next};
    return {{log, from.next}};
  }
};

}  // namespace troupe
