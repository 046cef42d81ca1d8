// ActorTimer: a timer of an actor's object. ActorContext::StartTimer() starts one.
//
// Use it only on the actor's event loop. A timer ends when its handle, the actor object that
// started it, or the node ends. For a timer that must continue after that, use a reminder
// (reminders.h). Timers use the event loop's time, not the wall clock.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"

namespace troupe {

inline constexpr size_t kTimersMax = 64;  // Timers per actor object.
inline constexpr absl::Duration kTimerPeriodMin = absl::Milliseconds(1);

struct TimerOptions {
  // Time until the timer first fires. Default: `every`.
  std::optional<absl::Duration> after = std::nullopt;
  absl::Duration every = absl::ZeroDuration();  // Zero: fires only once.
  bool keeps_active = false;  // If true, the object does not count as idle until the timer ends.
};

// The handle of a timer. Destroying the handle cancels the timer. If the function of the timer
// destroys the handle, this function still runs to its end.
class ActorTimer {
 public:
  class Entry;
  using Work = kj::Function<kj::Promise<void>()>;

  ActorTimer();  // An empty handle, without a timer.
  explicit ActorTimer(kj::Own<Entry> entry);
  ActorTimer(ActorTimer&& other) noexcept;
  ActorTimer& operator=(ActorTimer&& other);  // Cancels the timer that this handle had.
  ~ActorTimer() noexcept(false);

  void Cancel();
  bool running() const;  // True until the timer is cancelled or its last turn has ended.

 private:
  kj::Own<Entry> entry_;
};

}  // namespace troupe
