// Clock: a monotonic clock, on which all time limits are based, and the wall clock.
//
// Now() never goes back, and does not depend on the wall clock. It also counts the time while the
// machine is suspended (CLOCK_BOOTTIME). Compare values of Now() only within one process. They are
// absl::Time with an arbitrary origin, so that callers can calculate with absl::Duration.
//
// WallNow() is the time of day (CLOCK_REALTIME). This wall clock differs between nodes and may
// jump, so a node neither stores it nor decides by it. For times that must mean the same on another
// node or after a restart, such as when a reminder is due, use ClusterClock (cluster_clock.h).
#pragma once

#include "absl/time/time.h"

namespace troupe {

class Clock {
 public:
  virtual ~Clock() = default;

  // Reads the clock itself, never a time cached by the event loop (docs/protocol.md P4.5).
  virtual absl::Time Now() const = 0;
  // Returns the result of this thread's last Now(), which may be up to one tick of the kernel old
  // (1 to 10 ms). Reads the clock if the loop has slept since. This is cheaper than Now(), but too
  // old to grant a lease or to rely on one.
  virtual absl::Time Recent() const { return Now(); }
  virtual absl::Time WallNow() const = 0;
};

}  // namespace troupe
