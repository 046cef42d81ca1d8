// UvEventPort: runs a thread's KJ event loop on top of its libuv loop.
//
// Each turn runs the work in the inbox, sets one timer for the next KJ timer, polls libuv and
// advances the KJ clock. Other threads wake the loop through the inbox's own eventfd, because
// uv_async_send() of libuv 1.44 is several times slower.
//
// A loop sends its answers, changes and heartbeats when it runs out of events, which ends a
// *round*. Thousands of sockets could put that off for seconds. So the loop reads its sockets only
// in the first milliseconds of a round.
//
// Threads: a thread has at most one UvEventPort, and makes, uses and destroys this port itself.
// Other threads may only call wake(). Destroy everything made on the port (watchers, streams,
// timers) before the port.
#pragma once

#include <atomic>
#include <cstdint>

#include "kj/async.h"
#include "kj/function.h"
#include "kj/memory.h"
#include "kj/timer.h"
#include "troupe/runtime/inbox.h"

struct uv_loop_s;

namespace troupe {

class UvEventPort final : public kj::EventPort {
 public:
  explicit UvEventPort(Inbox& inbox);
  ~UvEventPort() noexcept(false);

  // Returns the event port of the calling thread. The thread must have one.
  static UvEventPort& Current();

  // Call this once with the loop of this port. Otherwise a busy loop never looks at its sockets.
  void PollWhileBusy(kj::EventLoop& events, kj::WaitScope& scope);

  uv_loop_s* loop();
  kj::Timer& timer();
  Inbox& inbox() { return inbox_; }

  // Runs `work` on libuv's thread pool. Resolves on this loop, or rejects with the exception that
  // `work` threw. `work` is destroyed on this loop. Dropping the promise cancels `work` if it has
  // not begun.
  kj::Promise<void> Offload(kj::Function<void()> work);

  // By default, a timer's delay counts from the moment when the loop last polled its sockets. After
  // this call, it counts from the current time. Use this on a thread that computes for a long time
  // between polls.
  void UseExactTimer() { uses_exact_timer_ = true; }

  // How often the loop has run out of events. Thread-safe.
  uint64_t pauses() const { return pauses_.load(std::memory_order_relaxed); }
  // For how long the loop has done anything but wait for events. Thread-safe, but another thread
  // takes the present wait for work.
  kj::Duration Awake() const;

  bool wait() override;
  bool poll() override;
  void wake() const override;

 private:
  enum class Sleep { kAllowed, kForbidden };
  bool BeginRound(Sleep sleep);
  bool Turn(Sleep sleep);
  void ArmTimer();

  class ExactTimer final : public kj::Timer {
   public:
    explicit ExactTimer(kj::Timer& inner) : inner_(inner) {}
    kj::TimePoint now() const override { return kj::systemPreciseMonotonicClock().now(); }
    kj::Promise<void> atTime(kj::TimePoint time) override { return inner_.atTime(time); }
    kj::Promise<void> afterDelay(kj::Duration delay) override { return atTime(now() + delay); }

   private:
    kj::Timer& inner_;
  };

  struct Handles;
  Inbox& inbox_;
  kj::TimerImpl timer_;
  ExactTimer exact_timer_{timer_};
  bool uses_exact_timer_ = false;
  std::atomic<uint64_t> pauses_ = 0;
  const kj::TimePoint made_ = timer_.now();
  std::atomic<int64_t> slept_nanoseconds_ = 0;
  kj::EventLoop* events_ = nullptr;
  kj::TimePoint round_began_ = timer_.now();
  int late_polls_ = 0;  // Of this round.
  Handles* handles_;  // Deleted by the destructor, or leaked if work on the thread pool still runs.
};

}  // namespace troupe
