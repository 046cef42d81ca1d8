// Workloads: what troupe and CAF have in common in the benchmark `peers`.
#pragma once

#include <cstdint>

#include "savina.capnp.h"

inline constexpr uint64_t kClerks = 10000;

// The parameters of Boss.start() in savina.capnp.
struct Jobs {
  JobKind kind;
  uint64_t clerks;
  uint64_t calls = 1;  // Of each job.
  uint64_t width = 1;
  uint64_t count = width;

  uint64_t all_calls() const { return calls * count; }
};
