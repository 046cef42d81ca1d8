// SteadyWall: a wall clock that ignores short errors of the computer's clock. So a reminder does
// not fire hours early because the computer's clock was wrong for a moment.
//
// If the computer's clock jumps by less than a second, SteadyWall follows at once. After a larger
// jump, SteadyWall first continues with the old time. It follows only if the computer's clock has
// kept the new time for `patience`. Not thread-safe.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "troupe/runtime/clock.h"

namespace troupe {

class SteadyWall {
 public:
  explicit SteadyWall(absl::Duration patience) : patience_(patience) {}

  // Returns the time of day. Call Read() more often than once per `patience`, because SteadyWall
  // notices a jump of the computer's clock only in these calls.
  absl::Time Read(const Clock& clock) {
    const absl::Time now = clock.Now();
    const absl::Duration offset = clock.WallNow() - now;
    if (!offset_ || Near(offset, *offset_)) {
      jumped_to_.reset();
      offset_ = offset;
    } else if (!jumped_to_ || !Near(offset, *jumped_to_)) {
      jumped_to_ = offset;
      jumped_at_ = now;
    }
    if (jumped_to_ && now - jumped_at_ >= patience_) {
      jumped_to_.reset();
      offset_ = offset;
    }
    return now + *offset_;
  }

 private:
  static bool Near(absl::Duration a, absl::Duration b) {
    return absl::AbsDuration(a - b) < absl::Seconds(1);
  }

  const absl::Duration patience_;
  std::optional<absl::Duration> offset_;  // Read() adds this to Clock::Now().
  // Set after a large jump of the computer's wall clock: its new offset from Clock::Now(). This
  // value replaces offset_ only if the wall clock keeps the new offset for `patience_`.
  std::optional<absl::Duration> jumped_to_;
  absl::Time jumped_at_;
};

}  // namespace troupe
