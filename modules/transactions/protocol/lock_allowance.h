// LockAllowance: says how long the lock of a client may keep the other callers of one actor
// waiting. Each lock gets a short time for free, and the rest comes from a reserve of its owner.
//
// Pure; not thread-safe. Source: the token bucket.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "absl/time/time.h"

namespace troupe {

class LockAllowance {
 public:
  static constexpr absl::Duration kFree = absl::Milliseconds(250);  // Many round trips.
  static constexpr absl::Duration kReserve = absl::Seconds(2);      // Enough for a failover.
  static constexpr int kRefillSlowdown = 10;

  absl::Duration Of(uint64_t owner, absl::Time now) const {
    const auto found = full_at_.find(owner);
    const absl::Time full_at = found == full_at_.end() ? now : std::max(now, found->second);
    return kFree + kReserve - (full_at - now) / kRefillSlowdown;
  }

  // Called at the end of a lock for which others wait.
  void Charge(uint64_t owner, absl::Time now, absl::Duration held) {
    if (held <= kFree) return;
    std::erase_if(full_at_, [now](const auto& entry) { return entry.second <= now; });
    absl::Time& full_at = full_at_.try_emplace(owner, now).first->second;
    full_at =
        std::min(full_at + (held - kFree) * kRefillSlowdown, now + kReserve * kRefillSlowdown);
  }

 private:
  std::map<uint64_t, absl::Time> full_at_;  // When the reserve of each owner is full again.
};

}  // namespace troupe
