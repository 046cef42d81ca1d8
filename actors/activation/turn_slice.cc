#include "troupe/actors/activation/turn_slice.h"

#include <algorithm>

#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Waiting actors get a third of the worker's time, even if thousands of sockets make its rounds
// long. The limit keeps a slice well below the time between two renewals of a lease.
absl::Duration SliceAfter(absl::Duration other_work) {
  return std::clamp(other_work / 2, kTurnSlice, 10 * kTurnSlice);
}

}  // namespace

kj::Promise<void> TurnSlice::NextLook(Actor actor) {
  auto wake = kj::newPromiseAndFulfiller<void>();
  (actor == Actor::kHasRun ? have_run_ : arrived_).push_back(kj::mv(wake.fulfiller));
  if (!std::exchange(waking_, true)) {
    overload_.OnSaturated(asked_);
    WakeInNextSlice();
  }
  return kj::mv(wake.promise);
}

void TurnSlice::WakeInNextSlice() {
  const bool clock_stands = turns_in_no_time_ > kTurnsInNoTimeMax;
  const kj::Duration pause = clock_stands ? ToKj(kTurnSlice) : 0 * kj::SECONDS;
  tasks_.add(host_.timer().afterDelay(pause).then([this, since = host_.clock().Now()] {
    for (auto* waiters : {&arrived_, &have_run_}) {
      for (Waiter& waiter : std::exchange(*waiters, {})) due_.push_back(kj::mv(waiter));
    }
    look_ = host_.timer().now();
    const absl::Time now = host_.clock().Now();
    ends_ = now + SliceAfter(now - since);
    WakeNext();
  }));
}

// Wakes the actors one after the other, until the slice is over. If all actors were woken in each
// slice, the work would grow with the square of their number.
void TurnSlice::WakeNext() {
  turn_promised_ = false;
  if (!due_.empty() && !over()) {
    turn_promised_ = true;
    // KJ runs the continuations of these two promises in this order, and before the events that are
    // already queued. With evalLater(), new calls would get most of the slice.
    auto woken = kj::newPromiseAndFulfiller<void>();
    tasks_.add(woken.promise.then([this] { WakeNext(); }));
    due_.front()->fulfill();
    due_.pop_front();
    return woken.fulfiller->fulfill();
  }
  waking_ = !due_.empty() || !arrived_.empty() || !have_run_.empty();
  if (waking_) WakeInNextSlice();
}

}  // namespace troupe
