// BootClock: the clocks of the system, CLOCK_BOOTTIME and CLOCK_REALTIME.
//
// Any thread may use it. All objects show the same times.
#pragma once

#include "troupe/runtime/clock.h"

namespace troupe {

class BootClock final : public Clock {
 public:
  absl::Time Now() const override;
  absl::Time Recent() const override;
  absl::Time WallNow() const override;

  static void ForgetRecent();  // Called when this thread may have slept.
};

}  // namespace troupe
