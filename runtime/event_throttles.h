// EventThrottles: a LogThrottle for each event of a log. Thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "troupe/runtime/log_throttle.h"

namespace troupe {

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
  static constexpr size_t kEventsMax = 1024;  // More than troupe has, but a few texts vary.

  const uint32_t lines_;
  std::mutex mutex_;
  std::map<std::string, LogThrottle> of_;
};

}  // namespace troupe
