#include "troupe/testing/search/real_clock.h"

#include <dlfcn.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <ctime>

#include "troupe/runtime/user_code.h"

namespace troupe::testing {

static constinit thread_local time_t seconds_ahead = 0;

void ShiftRealClockOfActors(absl::Duration by) { seconds_ahead += absl::ToInt64Seconds(by); }
void ResetRealClockOfActors() { seconds_ahead = 0; }

}  // namespace troupe::testing

// Null in a static program, and while allocators and sanitizers start.
static const auto kLibraryClock =
    reinterpret_cast<int (*)(clockid_t, timespec*)>(dlsym(RTLD_NEXT, "clock_gettime"));

extern "C" {

[[gnu::weak]] int clock_gettime(clockid_t clock, timespec* out) noexcept {
  const long result =
      kLibraryClock ? kLibraryClock(clock, out) : syscall(SYS_clock_gettime, clock, out);
  const time_t ahead = troupe::testing::seconds_ahead;
  if (ahead != 0 && clock == CLOCK_REALTIME && troupe::UserCode::Current()) out->tv_sec += ahead;
  return static_cast<int>(result);
}

[[gnu::weak]] int gettimeofday(timeval* out, void*) noexcept {
  timespec now = {};
  const int result = clock_gettime(CLOCK_REALTIME, &now);
  *out = {now.tv_sec, now.tv_nsec / 1000};
  return result;
}

[[gnu::weak]] time_t time(time_t* out) noexcept {
  timespec now = {};
  clock_gettime(CLOCK_REALTIME, &now);
  return out == nullptr ? now.tv_sec : *out = now.tv_sec;
}
}
