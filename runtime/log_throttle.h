// LogThrottle: lets only a few log messages of one kind through in each period, and counts the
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
  LogThrottle(uint32_t messages, absl::Duration period) : messages_(messages), period_(period) {}

  // Decides whether a message may be logged at `now`. If so, returns the number of messages that
  // were suppressed since the last logged one. If not, counts this message as suppressed, and
  // returns nullopt.
  std::optional<uint64_t> Admit(absl::Time now) {
    if (now >= period_end_) {
      period_end_ = now + period_;
      admitted_ = 0;
    }
    if (admitted_ == messages_) {
      ++held_back_;
      return std::nullopt;
    }
    ++admitted_;
    return std::exchange(held_back_, 0);
  }

 private:
  const uint32_t messages_;
  const absl::Duration period_;
  absl::Time period_end_ = absl::InfinitePast();
  uint32_t admitted_ = 0;  // In this period.
  uint64_t held_back_ = 0;
};

}  // namespace troupe
