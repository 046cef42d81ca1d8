// ActorTimers: all timers of one actor's object. ActorTimer::Entry: the state of one timer, which
// the handle, the set and a waiting turn share.
//
// Used on one event loop only.
#pragma once

#include <vector>

#include "kj/async.h"
#include "kj/refcount.h"
#include "kj/timer.h"
#include "troupe/actors/actor_timer.h"

namespace troupe {

class ActorTimers;

class ActorTimer::Entry final : public kj::Refcounted {
 public:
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
  ActorTimer Start(TimerOptions options, ActorTimer::Work work);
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
