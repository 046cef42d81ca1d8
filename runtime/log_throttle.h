// LogThrottle: lets only a few log messages of one kind through in each period, and counts the
// messages that it has held back.
//
// Reads no clock. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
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

// A LogThrottle for each event of a log. Unlike a single LogThrottle, it is thread-safe.
class EventThrottles {
 public:
  explicit EventThrottles(uint32_t lines_per_period) : lines_(lines_per_period) {}

  std::optional<uint64_t> Admit(std::string_view event, absl::Time now) {
    const std::lock_guard lock(mutex_);
    if (of_.size() >= kEventsMax) of_.clear();
    return of_.try_emplace(std::string(event), lines_, kPeriod).first->second.Admit(now);
  }

 private:
  static constexpr absl::Duration kPeriod = absl::Seconds(10);
  // Bounds the map, because the texts of a few events vary.
  static constexpr size_t kEventsMax = 1024;

  const uint32_t lines_;
  std::mutex mutex_;
  std::map<std::string, LogThrottle> of_;
};

}  // namespace troupe
