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
  // For a request that is a compensation: how long its service remembers an idempotency key. If it
  // is given up with an unknown outcome, an operator can send it again only within this time.
  absl::Duration key_lifetime = absl::Hours(24);
};

}  // namespace troupe
