// TurnSlice: limits how long a worker runs turns before its event loop reads its sockets again.
//
// Without this limit, the worker would first run all calls of a full mailbox. Meanwhile it would
// send no answer, and read no acknowledgements from the replicas of its shards. So all calls could
// miss their deadlines, although most of them had run. All actors of a worker, also its pools and
// children, share one TurnSlice, on the worker's event loop.
//
// Actors that get no turn in a slice wait in a queue, and new calls do not overtake them. Otherwise
// a few callers that always call again at once would use up every slice, and starve all others.
#pragma once

#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/actors/calls/overload.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/recycled.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// How long turns usually may run in a row. This is long compared with the time for reading the
// sockets, but short enough to renew leases in time.
inline constexpr absl::Duration kTurnSlice = absl::Milliseconds(2);

// The most turns that may run in a row while the clock does not advance. After that, the event loop
// gets to read its sockets. This matters in simulations, where the clock stands still while code
// runs: actors that call each other without end would otherwise stop simulated time for ever.
inline constexpr size_t kTurnsInNoTimeMax = 4096;

class TurnSlice {
  struct Place;

 public:
  explicit TurnSlice(Host& host)
      : host_(host), look_(host.timer().now()), tasks_(host.log(), "actors could not be woken") {}
  ~TurnSlice() noexcept;

  // Returns true if turns have run for longer than a slice since the sockets were read. The next
  // turn must then Wait().
  bool over() { return over(host_.clock().Now()); }
  bool over(absl::Time now) {
    const absl::Time before = std::exchange(asked_, now);
    // While actors wait, only WakeInNextSlice() begins a new slice.
    if (const auto look = host_.timer().now(); look != look_ && !waking_) {
      look_ = look;
      ends_ = asked_ + kTurnSlice;
    }
    turns_in_no_time_ = asked_ == before ? turns_in_no_time_ + 1 : 0;
    if (std::exchange(turn_promised_, false)) return false;
    return asked_ > ends_ || turns_in_no_time_ > kTurnsInNoTimeMax;
  }
  // Returns what over(now) would return, but counts no turn.
  bool would_be_over(absl::Time now) const {
    if (turn_promised_) return false;
    if (now == asked_ && turns_in_no_time_ >= kTurnsInNoTimeMax) return true;
    return now > ends_ && (waking_ || host_.timer().now() == look_);
  }
  // Returns the time at which over() was last called, that is, at which the latest turn began.
  // Costs less than reading the clock.
  absl::Time asked() const { return asked_; }

  // Returns true if actors wait, and the slice was over at asked(). Does not read the clock.
  bool used_up() const { return waking_ && asked_ > ends_; }

  // A waiter has at most one place in the queue, and leaves it when it is destroyed.
  class Waiter {
   public:
    Waiter() = default;
    KJ_DISALLOW_COPY(Waiter);

   protected:
    ~Waiter() {
      if (place_ != nullptr) place_->waiter = nullptr;
    }

   private:
    friend class TurnSlice;
    virtual void OnSlice() = 0;
    Place* place_ = nullptr;
  };

  // Calls OnSlice() in a later slice, after the event loop has read its sockets.
  // The actors continue in the order in which they began to wait. But those that have just run
  // turns continue after those that have not. Otherwise an actor with a full mailbox would use up
  // every slice.
  enum class Actor : uint8_t { kHasWaited, kHasRun };
  // A waiter that has a place keeps it. `turns` says how many turns it will begin, if the slice
  // allows.
  void Wait(Waiter& waiter, Actor actor, size_t turns = 1);
  kj::Promise<void> NextLook(Actor actor);  // Waits like Wait(), and then resolves.

  void OnTurn() {
    if (waking_) overload_.OnTurn(asked_);
  }
  size_t waiting() const { return turns_; }  // The turns that all waiters want to begin.
  bool saturated() const { return waking_; }
  Overload& overload() { return overload_; }

 private:
  struct Place {
    Waiter* waiter;  // Null if it has left.
    size_t turns = 0;
  };
  using Queue = RecycledList<Place>;

  void WakeInNextSlice();
  void WakeNext();

  Host& host_;
  // The time of the loop's timer, which changes only when the loop reads its sockets.
  kj::TimePoint look_;
  absl::Time ends_ = absl::InfiniteFuture();
  absl::Time asked_ = absl::InfinitePast();
  size_t turns_in_no_time_ = 0;
  // The actors that wait for a slice, and the shards whose letters do.
  Queue due_;       // Have waited since before the present slice began.
  Queue arrived_;   // Began to wait in the present slice, without having run a turn.
  Queue have_run_;  // Began to wait in the present slice, after a turn.
  size_t turns_ = 0;
  bool waking_ = false;  // A task wakes the actors, now or in the next slice.
  // The actor that was just woken gets a turn, even if the slice ends at this moment. Otherwise it
  // would lose its place in the queue.
  bool turn_promised_ = false;
  Overload overload_;
  Deferred wake_next_{[this] { WakeNext(); }};
  Tasks tasks_;
};

}  // namespace troupe
