// WakeTime: when an actor wants to run although nobody calls it (docs/protocol.md P6.13).
//
// Plain value. Times are those of the cluster (runtime/cluster_clock.h), so they mean the same on
// all nodes, to within a few seconds.
#pragma once

#include <algorithm>

#include "absl/time/time.h"

namespace troupe {

// Clocks that differ by less than this are taken to agree.
inline constexpr absl::Duration kClocksApart = absl::Seconds(10);

struct WakeTime {
  absl::Time at = absl::InfiniteFuture();
  // The time that the clock showed when `at` was calculated. If the clock later shows a much
  // earlier time, it was ahead back then. The actor then wakes early, to calculate `at` again.
  absl::Time reckoned = absl::UnixEpoch();

  // An actor with this time stays active, and wakes between any two turns.
  static WakeTime AtOnce() { return {absl::InfinitePast()}; }
  bool at_once() const { return at == absl::InfinitePast(); }
  bool never() const { return at == absl::InfiniteFuture(); }

  // Returns when to wake the actor, if the clock shows `now`.
  absl::Time Due(absl::Time now) const {
    const bool was_ahead = reckoned != absl::UnixEpoch() && now + kClocksApart < reckoned;
    return was_ahead ? std::min(at, now) : at;
  }
  // Combines the wishes of two modules: the earlier time counts.
  void Add(const WakeTime& other) {
    at = std::min(at, other.at);
    reckoned = std::max(reckoned, other.reckoned);
  }
  friend bool operator==(const WakeTime&, const WakeTime&) = default;
};

}  // namespace troupe
