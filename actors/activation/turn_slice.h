// TurnSlice: limits how long a worker runs turns before its event loop reads its sockets again.
//
// Without this limit, the worker would first run all calls of a full mailbox. Meanwhile it would
// send no answer, and read no acknowledgements from the copies of its shards. So all calls could
// miss their deadlines, although most of them had run. All activations of a worker share one
// TurnSlice, on the worker's event loop.
#pragma once

#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

// How long turns may run in a row. This is long compared with the time for reading the sockets, but
// short enough to renew leases in time.
inline constexpr absl::Duration kTurnSlice = absl::Milliseconds(2);

// A slice is the time for which turns may run before the event loop reads its sockets again. In a
// simulation, the clock stands still while code runs, so a slice ends after this many turns.
// Otherwise actors that call each other without end would stop the simulated clock.
inline constexpr size_t kTurnsInNoTimeMax = 4096;

class TurnSlice {
 public:
  explicit TurnSlice(Host& host) : host_(host), look_(host.timer().now()) {}

  // Returns true if turns have run for longer than kTurnSlice since the sockets were read. The next
  // turn must then wait for NextLook().
  bool over() {
    const absl::Time before = std::exchange(asked_, host_.clock().Now());
    if (const auto look = host_.timer().now(); look != look_) {
      look_ = look;
      ends_ = asked_ + kTurnSlice;
    }
    turns_in_no_time_ = asked_ == before ? turns_in_no_time_ + 1 : 0;
    return asked_ > ends_ || turns_in_no_time_ > kTurnsInNoTimeMax;
  }
  // Returns the time at which over() was last called, that is, at which the latest turn began.
  // Costs less than reading the clock.
  absl::Time asked() const { return asked_; }

  // Returns a promise that resolves after the event loop has read its sockets. Actors that have
  // just run turns continue after those that have not. Otherwise an actor with a full mailbox would
  // use up every slice.
  enum class Actor : uint8_t { kHasWaited, kHasRun };
  kj::Promise<void> NextLook(Actor actor) {
    const bool clock_stands = turns_in_no_time_ > kTurnsInNoTimeMax;
    const kj::Duration pause = clock_stands ? ToKj(kTurnSlice) : 0 * kj::SECONDS;
    return host_.timer().afterDelay(pause + (actor == Actor::kHasRun ? 1 : 0) * kj::NANOSECONDS);
  }

 private:
  Host& host_;
  // The time of the loop's timer, which changes only when the loop reads its sockets.
  kj::TimePoint look_;
  absl::Time ends_ = absl::InfiniteFuture();
  absl::Time asked_ = absl::InfinitePast();
  size_t turns_in_no_time_ = 0;
};

}  // namespace troupe
