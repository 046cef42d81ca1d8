// RetryPolicy: says how a workflow retries an effect outside the cluster. A plain value.
#pragma once

#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

// An attempt that is cut short, as by a failover, does not count.
struct RetryPolicy {
  absl::Duration pause_min = absl::Milliseconds(100);  // Doubles with each failure.
  absl::Duration pause_max = absl::Seconds(10);        // A service can ask for more by Retry-After.
  // The workflow gets the last error when either of these is reached.
  absl::Duration give_up_after = absl::Hours(24);
  uint32_t attempts_max = UINT32_MAX;
};

}  // namespace troupe
