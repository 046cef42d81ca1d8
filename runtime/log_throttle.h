// LogThrottle: lets one kind of log message through at most once in a given time, and counts the
// messages that it has held back.
//
// Reads no clock. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"

namespace troupe {

class LogThrottle {
 public:
  explicit LogThrottle(absl::Duration pause) : pause_(pause) {}

  // If a message may be logged at `now`, returns how many were held back since the last one.
  // Otherwise counts this message as held back, and returns nothing.
  std::optional<uint64_t> Admit(absl::Time now) {
    if (now < next_) {
      ++held_back_;
      return std::nullopt;
    }
    next_ = now + pause_;
    return std::exchange(held_back_, 0);
  }

 private:
  const absl::Duration pause_;
  absl::Time next_ = absl::InfinitePast();
  uint64_t held_back_ = 0;
};

}  // namespace troupe
