// Turnstile: lets a limited number of coroutines do something at a time. The others wait in order.
//
// For one event loop. The turnstile must outlive its passes and promises.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "kj/async.h"

namespace troupe {

class Turnstile {
  struct Leave {
    void operator()(Turnstile* turnstile) const { turnstile->PassOn(); }
  };

 public:
  using Pass = std::unique_ptr<Turnstile, Leave>;  // Destroying it lets the next coroutine in.

  explicit Turnstile(size_t passes) : free_(passes) {}
  ~Turnstile() noexcept {}

  kj::Promise<Pass> Enter() {
    if (free_ > 0) {
      --free_;
      return Pass(this);
    }
    auto turn = kj::newPromiseAndFulfiller<Pass>();
    waiting_.push_back(kj::mv(turn.fulfiller));
    return kj::mv(turn.promise);
  }
  // Returns true if a coroutine waits for a pass.
  bool HasQueue() {
    while (!waiting_.empty() && !waiting_.front()->isWaiting()) waiting_.pop_front();
    return !waiting_.empty();
  }

 private:
  void PassOn() {
    while (!waiting_.empty()) {
      auto next = kj::mv(waiting_.front());
      waiting_.pop_front();
      if (next->isWaiting()) return next->fulfill(Pass(this));
    }
    ++free_;
  }

  size_t free_;
  std::deque<kj::Own<kj::PromiseFulfiller<Pass>>> waiting_;
};

}  // namespace troupe
