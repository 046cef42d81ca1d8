// ActorTimer: a timer of an actor's object. ActorTimers: all timers of one object.
//
// For one event loop only. A timer ends when its handle, the actor object that started it, or the
// node ends. For a timer that must continue after that, use a reminder (reminders.h). Timers use
// the event loop's time, not the wall clock.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "kj/refcount.h"
#include "kj/timer.h"

namespace troupe {

inline constexpr size_t kTimersMax = 64;  // Timers per actor object.
inline constexpr absl::Duration kTimerPeriodMin = absl::Milliseconds(1);

struct TimerOptions {
  // Time until the timer first fires. Default: `every`.
  std::optional<absl::Duration> after = std::nullopt;
  absl::Duration every = absl::ZeroDuration();  // Zero: fires only once.
  bool keeps_active = false;  // If true, the object does not count as idle until the timer ends.
};

class ActorTimers;

// The handle of a timer. Destroying the handle cancels the timer. If the function of the timer
// destroys the handle, this function still runs to its end.
class ActorTimer {
 public:
  class Entry;

  ActorTimer() = default;  // An empty handle, without a timer.
  explicit ActorTimer(kj::Own<Entry> entry) : entry_(kj::mv(entry)) {}
  ActorTimer(ActorTimer&&) = default;
  ActorTimer& operator=(ActorTimer&& other) {
    Cancel();
    entry_ = kj::mv(other.entry_);
    return *this;
  }
  ~ActorTimer() noexcept(false) { Cancel(); }

  void Cancel();
  bool running() const;  // True until the timer is cancelled or its last turn has ended.

 private:
  kj::Own<Entry> entry_;
};

class ActorTimer::Entry final : public kj::Refcounted {
 public:
  using Work = kj::Function<kj::Promise<void>()>;
  kj::Promise<void> Run() { return work_(); }
  bool cancelled() const { return timers_ == nullptr; }

 private:
  friend class ActorTimer;
  friend class ActorTimers;
  Entry(ActorTimers& timers, TimerOptions options, Work work)
      : timers_(&timers), options_(options), work_(kj::mv(work)) {}
  template <typename T, typename... Params>
  friend kj::Own<T> kj::refcounted(Params&&... params);

  ActorTimers* timers_;  // Null once the timer has ended.
  TimerOptions options_;
  Work work_;
  kj::TimePoint due_ = kj::origin<kj::TimePoint>();
  kj::Promise<void> wait_ = nullptr;
};

class ActorTimers {
 public:
  class Owner {
   public:
    // Called when a timer fires. The owner runs `entry` as a turn, and calls Ended() after the
    // turn. If the timer is cancelled before the turn begins, the owner drops `entry`.
    virtual void OnTimer(kj::Own<ActorTimer::Entry> entry) = 0;
    // Takes a promise and destroys it later. The promise must not be destroyed at once, because its
    // own callback may be running.
    virtual void Discard(kj::Promise<void> wait) = 0;

   protected:
    ~Owner() = default;
  };

  ActorTimers(kj::Timer& timer, Owner& owner) : timer_(timer), owner_(owner) {}
  ~ActorTimers() noexcept(false) { CancelAll(); }
  KJ_DISALLOW_COPY(ActorTimers);

  // Throws FAILED if there are kTimersMax timers already, or if the times are out of bounds.
  ActorTimer Start(TimerOptions options, ActorTimer::Entry::Work work);
  // Call this after the timer's turn. A timer with a period is next due one period after its last
  // due time, or at once if that time has passed.
  void Ended(ActorTimer::Entry& entry);
  void CancelAll();
  bool KeepActive() const;
  bool empty() const { return entries_.empty(); }

 private:
  friend class ActorTimer;
  void Wait(ActorTimer::Entry& entry);
  void Cancel(ActorTimer::Entry& entry);

  kj::Timer& timer_;
  Owner& owner_;
  std::vector<kj::Own<ActorTimer::Entry>> entries_;
};

}  // namespace troupe
