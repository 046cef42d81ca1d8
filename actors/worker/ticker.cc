#include "troupe/actors/worker/ticker.h"

#include <algorithm>

#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Added to the time for which an idle worker sleeps. A timer may fire slightly early, and the tick
// would then find its work not due yet.
constexpr absl::Duration kTimerSlack = absl::Milliseconds(1);

}  // namespace

void Ticker::Plan(absl::Time now, absl::Duration wait) {
  planned_ = now + wait;
  tasks_.add(host_.timer().afterDelay(ToKj(wait)).then([this, timer = ++timer_] {
    if (timer == timer_) OnTimer();
  }));
}

void Ticker::OnTimer() {
  const absl::Time now = host_.clock().Now();
  tick_(now, now - planned_);
  if (awake_for_ > 0) --awake_for_;
  Plan(now, resting() ? std::clamp(next_work_(now) - now + kTimerSlack, kTick, kRestMax) : kTick);
}

void Ticker::EndRest() {
  const absl::Time now = host_.clock().Now();
  if (planned_ > now + kTick) Plan(now, kTick);
}

}  // namespace troupe
