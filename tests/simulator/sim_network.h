// SimLink: latency and faults of the messages between two simulated machines.
//
// Streams lose no bytes: a lost packet of a stream is retransmitted, and so only arrives later.
// `loss`, `duplicate` and `reorder` are probabilities from 0 to 1.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

struct SimLink {
  absl::Duration latency_min = absl::Microseconds(200);
  absl::Duration latency_max = absl::Milliseconds(1);
  double loss = 0;
  double duplicate = 0;  // Datagrams only: the share that arrives twice.
  double reorder = 0;    // Datagrams only: the share that later datagrams may overtake.
  // Larger datagrams are lost. A larger write stops its stream for as long as the limit holds.
  size_t packet_max = SIZE_MAX;
};

// Whether a fault between two machines applies in both directions. kOne: only to what the first
// machine sends to the second.
enum class SimWays { kBoth, kOne };

}  // namespace troupe
