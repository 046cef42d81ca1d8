// Overload: decides when a worker refuses new calls of clients, and when these should come back
// (docs/channels.md C20).
//
// Does no I/O and reads no clock. Like CoDel (Nichols and Jacobson, 2012), it lets a burst pass and
// keeps a standing queue short. But it judges a call when it arrives, by the wait that lies ahead.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "absl/time/time.h"

namespace troupe {

class Overload {
 public:
  // The worker is *saturated* while actors wait for its processor.
  void OnSaturated(absl::Time now) {
    if (now > last_turn_ + kTarget) since_ = now;
    last_turn_ = now;
  }
  // A turn begins while it is. One slow method must not make all turns seem slow.
  void OnTurn(absl::Time now) {
    const int64_t took = absl::ToInt64Nanoseconds(std::min(now - last_turn_, kSampleMax));
    last_turn_ = now;
    samples_ = std::min(samples_ + 1, kSamplesMax);
    turn_nanos_ += (took - turn_nanos_) / samples_;
  }

  // Returns how long a new call should stay away from the saturated worker, if at all. `turns` run
  // before it. If the caller will come back, which it does within `patience`, keeps its place.
  std::optional<absl::Duration> Judge(absl::Time now, size_t turns, absl::Duration patience) {
    if (turns < kTurnsMin || now < since_ + kInterval) return std::nullopt;
    const absl::Time begin =
        std::max(promised_, now + absl::Nanoseconds(turn_nanos_ * static_cast<int64_t>(turns)));
    const absl::Duration away = begin - now - kTarget;
    if (away <= absl::ZeroDuration()) return std::nullopt;
    if (away < patience) promised_ = begin + absl::Nanoseconds(turn_nanos_);
    return away;
  }

 private:
  static constexpr absl::Duration kTarget = absl::Milliseconds(50);
  static constexpr absl::Duration kInterval = absl::Milliseconds(100);
  static constexpr absl::Duration kSampleMax = absl::Milliseconds(20);
  static constexpr int64_t kSamplesMax = 128;
  static constexpr size_t kTurnsMin = 8;  // With fewer, the worker could run out of work.

  absl::Time since_;
  absl::Time last_turn_ = absl::InfinitePast();
  absl::Time promised_ = absl::InfinitePast();  // Until then, callers that come back fill the time.
  int64_t turn_nanos_ = 0;                      // A moving average.
  int64_t samples_ = kSamplesMax / 8;
};

}  // namespace troupe
