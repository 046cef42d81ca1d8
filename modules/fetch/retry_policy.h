// RetryPolicy: says how a request, or a workflow's Offload(), is retried. A plain value.
#pragma once

#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

struct RetryPolicy {
  absl::Duration pause_min = absl::Milliseconds(100);  // Doubles with each failure.
  absl::Duration pause_max = absl::Seconds(10);        // A service can ask for more by Retry-After.
  // No attempt begins later than this after the first one, even if the node was down meanwhile.
  absl::Duration give_up_after = absl::Hours(24);
  uint32_t attempts_max = UINT32_MAX;  // An attempt that a failover cuts short does not count.
  // How long the service remembers an idempotency key. Once an attempt may have reached it, the key
  // is not sent again after this time, whatever `give_up_after` says.
  absl::Duration key_lifetime = absl::Hours(24);
};

}  // namespace troupe
