// Lets the code of actors see another real time of day. So two runs differ even if an actor takes
// only the second or the day from time(), gettimeofday() or std::chrono::system_clock.
//
// For this, a test program has its own versions of these functions of the C library. Outside of a
// Fuzzer's actors, they return the true time.
#pragma once

#include "absl/time/time.h"

namespace troupe::testing {

// Both concern only this thread.
void ShiftRealClockOfActors(absl::Duration by);
void ResetRealClockOfActors();

}  // namespace troupe::testing
