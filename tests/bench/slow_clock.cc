// A library for LD_PRELOAD that slows down the monotonic clocks of a node as much as valgrind slows
// down the node. So timers and time slices cause about as much work per call as without valgrind.
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cstdint>

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  constexpr int64_t kSlower = 100, kSecond = 1000000000;
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_BOOTTIME) {
    const int64_t nanoseconds = (time->tv_sec * kSecond + time->tv_nsec) / kSlower;
    *time = {nanoseconds / kSecond, nanoseconds % kSecond};
  }
  return result;
}
