// Workloads: what troupe and its peers have in common in the benchmark `peers`.
#pragma once

#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "cluster_processes.h"
#include "savina.capnp.h"

inline constexpr uint64_t kClerks = 10000;  // Also the number of keys in Redis.

// In an open loop, the client sleeps this long between two looks at its clock and its sockets.
inline constexpr absl::Duration kOpenLoopPause = absl::Microseconds(50);

// The parameters of Boss.start() in savina.capnp.
struct Jobs {
  JobKind kind;
  uint64_t clerks;
  uint64_t calls = 1;  // Of each job.
  uint64_t width = 1;
  uint64_t count = width;

  uint64_t all_calls() const { return calls * count; }
};

inline std::string PortOf(const NodePlace& place) {
  return place.address.substr(place.address.find(':') + 1);
}
