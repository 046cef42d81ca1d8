#include "troupe/actors/calls/turn_slice.h"

#include <algorithm>

#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// While the worker refuses calls, slices are longer. Reading the sockets then mostly brings calls
// to refuse, and that costs less for many at once.
constexpr absl::Duration kSliceWhileRefusing = absl::Milliseconds(5);

// Waiting actors get a third of the worker's time, even if thousands of sockets make its rounds
// long. The limit keeps a slice well below the time between two renewals of a lease.
absl::Duration SliceAfter(absl::Duration other_work) {
  return std::clamp(other_work / 2, kTurnSlice, 10 * kTurnSlice);
}

class PromisedSlice final : TurnSlice::Waiter {
 public:
  PromisedSlice(kj::PromiseFulfiller<void>& woken, TurnSlice& slice, TurnSlice::Actor actor)
      : woken_(woken) {
    slice.Wait(*this, actor);
  }

 private:
  void OnSlice() override { woken_.fulfill(); }
  kj::PromiseFulfiller<void>& woken_;
};

}  // namespace

TurnSlice::~TurnSlice() noexcept {
  for (const Queue* queue : {&due_, &arrived_, &have_run_}) {
    for (const auto& [waiter, turns] : *queue) {
      if (waiter != nullptr) waiter->place_ = nullptr;
    }
  }
}

void TurnSlice::Wait(Waiter& waiter, Actor actor, size_t turns) {
  if (waiter.place_ == nullptr)
    waiter.place_ = &(actor == Actor::kHasRun ? have_run_ : arrived_).emplace_back(Place{&waiter});
  if (turns > 1) turns = std::min(turns, overload_.TurnsIn(kTurnSlice));
  turns_ += turns - std::exchange(waiter.place_->turns, turns);
  if (std::exchange(waking_, true)) return;
  overload_.OnSaturated(asked_);
  WakeInNextSlice();
}

kj::Promise<void> TurnSlice::NextLook(Actor actor) {
  return kj::newAdaptedPromise<void, PromisedSlice>(*this, actor);
}

void TurnSlice::WakeInNextSlice() {
  const bool clock_stands = turns_in_no_time_ > kTurnsInNoTimeMax;
  const kj::Duration pause = clock_stands ? ToKj(kTurnSlice) : 0 * kj::SECONDS;
  tasks_.add(host_.timer().afterDelay(pause).then([this, since = host_.clock().Now()] {
    due_.splice(due_.end(), arrived_);
    due_.splice(due_.end(), have_run_);
    look_ = host_.timer().now();
    const absl::Time now = host_.clock().Now();
    ends_ = now + SliceAfter(now - since);
    if (overload_.IsRefusing(now)) ends_ = std::max(ends_, now + kSliceWhileRefusing);
    WakeNext();
  }));
}

// Wakes the actors one after the other, until the slice is over. If all actors were woken in each
// slice, the work would grow with the square of their number.
void TurnSlice::WakeNext() {
  turn_promised_ = false;
  if (!due_.empty() && !over()) {
    turn_promised_ = true;
    const auto [waiter, turns] = due_.front();
    turns_ -= turns;
    due_.pop_front();
    KJ_DEFER(wake_next_.RequestNext());  // Otherwise new calls would get most of the slice.
    if (waiter == nullptr) return;
    waiter->place_ = nullptr;
    return waiter->OnSlice();
  }
  waking_ = waiting() > 0;
  if (waking_) WakeInNextSlice();
}

}  // namespace troupe
