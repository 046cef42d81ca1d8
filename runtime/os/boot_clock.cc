#include "troupe/runtime/os/boot_clock.h"

#include <time.h>

#include <cstdint>
#include <utility>

namespace troupe {
namespace {

constinit thread_local absl::Time last_reading;
constinit thread_local int64_t last_tick = -1;  // That reading is not older than this tick.

int64_t NanosOf(clockid_t clock) {
  timespec now;
  ::clock_gettime(clock, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace

absl::Time BootClock::Now() const {
  return last_reading = absl::FromUnixNanos(NanosOf(CLOCK_BOOTTIME));
}

// The coarse clock is only a variable that the kernel sets at each tick.
absl::Time BootClock::Recent() const {
  const int64_t tick = NanosOf(CLOCK_MONOTONIC_COARSE);
  return std::exchange(last_tick, tick) == tick ? last_reading : Now();
}

void BootClock::ForgetRecent() { last_tick = -1; }

absl::Time BootClock::WallNow() const { return absl::FromUnixNanos(NanosOf(CLOCK_REALTIME)); }

}  // namespace troupe
