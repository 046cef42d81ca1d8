// A library for LD_PRELOAD in each process that the benchmark `instructions` counts. It replaces
// the clocks by the virtual time of callgrind_control.h, and passes requests on to callgrind.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <time.h>
#include <valgrind/callgrind.h>

#include <algorithm>
#include <cstdlib>

#include "callgrind_control.h"

namespace {

constexpr int64_t kSecondNs = 1'000'000'000;
// Each reading of a clock advances the virtual time by this much, which is roughly the time between
// two readings in a busy cluster without valgrind. So timers cause about their usual share of work.
constexpr int64_t kReadingNs = 1000;
// The kernel's coarse clock changes only every few milliseconds, and BootClock relies on that.
constexpr int64_t kCoarseNs = 4'000'000;

CallgrindControl* control = nullptr;  // Null in the programs that only start valgrind.

void* ServeRequests(void*) {
  using enum CallgrindControl::Request;
  sem_t* asked = &control->asked[std::atoi(std::getenv(kProcessIndexVariable))];
  for (;;) {
    if (sem_wait(asked) != 0) continue;  // A signal has interrupted the wait.
    if (control->request == kStartCounting) CALLGRIND_START_INSTRUMENTATION;
    if (control->request == kWriteProfile) CALLGRIND_DUMP_STATS;
    if (control->request == kStopCounting) CALLGRIND_STOP_INSTRUMENTATION;
    sem_post(&control->done);
  }
}

[[gnu::constructor]] void Attach() {
  if (!RUNNING_ON_VALGRIND) return;
  control = CallgrindControl::Map(std::getenv(kControlFileVariable));
  pthread_t thread;
  if (control == nullptr || pthread_create(&thread, nullptr, ServeRequests, nullptr) != 0) abort();
}

timespec TimespecOf(int64_t ns) { return {ns / kSecondNs, ns % kSecondNs}; }
int64_t NanosOf(const timespec& time) { return time.tv_sec * kSecondNs + time.tv_nsec; }

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const bool is_virtual = clock == CLOCK_BOOTTIME || clock == CLOCK_MONOTONIC ||
                          clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_REALTIME;
  if (control == nullptr || !is_virtual) {
    return static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  }
  const int64_t now_ns = clock == CLOCK_MONOTONIC_COARSE ? control->now_ns / kCoarseNs * kCoarseNs
                                                         : (control->now_ns += kReadingNs);
  *time = TimespecOf(now_ns);
  return 0;
}

// The kernel compares a deadline with its own clock, so this function waits for the remaining time
// instead. The wait may end too early, but std::condition_variable then waits again.
extern "C" int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                                      clockid_t clock, const timespec* deadline) {
  static const auto wait = reinterpret_cast<decltype(&pthread_cond_clockwait)>(
      dlsym(RTLD_NEXT, "pthread_cond_clockwait"));
  if (control == nullptr) return wait(condition, mutex, clock, deadline);
  timespec real;
  syscall(SYS_clock_gettime, clock, &real);
  real = TimespecOf(NanosOf(real) + std::max<int64_t>(NanosOf(*deadline) - control->now_ns, 0));
  return wait(condition, mutex, clock, &real);
}
