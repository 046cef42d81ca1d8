// Wakeup: lets a coroutine sleep until other code wakes it, or until a time has passed.
//
// For one event loop and one sleeping coroutine. If Wake() is called while the coroutine does not
// sleep, the next Sleep() ends at once.
#pragma once

#include <utility>

#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

class Wakeup {
 public:
  explicit Wakeup(kj::Timer& timer) : timer_(timer) {}
  ~Wakeup() noexcept {}

  void Wake() {
    if (sleeper_.get() != nullptr && sleeper_->isWaiting()) return sleeper_->fulfill();
    woken_ = true;
  }
  kj::Promise<void> Sleep(absl::Duration limit) {
    if (std::exchange(woken_, false)) return kj::READY_NOW;
    auto woken = kj::newPromiseAndFulfiller<void>();
    sleeper_ = kj::mv(woken.fulfiller);
    return woken.promise.exclusiveJoin(timer_.afterDelay(ToKj(limit)));
  }

 private:
  kj::Timer& timer_;
  kj::Own<kj::PromiseFulfiller<void>> sleeper_;
  bool woken_ = false;
};

}  // namespace troupe
