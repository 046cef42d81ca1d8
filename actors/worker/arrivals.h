// Arrivals: lets an event loop take only a few new connections in each round.
//
// A loop sends its answers and changes only when it has run out of events. In a flood of
// connections, it would never run out. Each loop has one Arrivals in its LoopServices. The callers
// must limit how many connections wait.
#pragma once

#include <deque>

#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Arrivals {
 public:
  explicit Arrivals(Host& host) : host_(host) {}

  // Runs `take` now, or in a later round. Call it on the loop of `host`.
  static void Admit(Host& host, kj::Function<void()> take) {
    // In a simulation, work takes no time, so nothing needs to wait.
    if (host.thread_time().ran == absl::ZeroDuration()) return take();
    Arrivals& self = host.services().Get<Arrivals>(host);
    self.waiting_.push_back(kj::mv(take));
    if (self.waiting_.size() == 1) self.TakeSome();
  }

 private:
  static constexpr int kPerRound = 64;
  // A new round begins after this time at the latest, so that a loop which is busy with other work
  // still takes some connections.
  static constexpr absl::Duration kRoundMax = absl::Milliseconds(100);

  void TakeSome() {
    const uint64_t round = host_.Sample().pauses;
    const absl::Time now = host_.clock().Now();
    if (round != round_ || now > began_ + kRoundMax) {
      round_ = round;
      began_ = now;
      taken_ = 0;
    }
    for (; !waiting_.empty() && taken_ < kPerRound; ++taken_, waiting_.pop_front()) {
      KJ_IF_MAYBE (e, kj::runCatchingExceptions([this] { waiting_.front()(); }))
        tasks_.add(kj::Promise<void>(kj::mv(*e)));
    }
    if (waiting_.empty()) return;
    tasks_.add(host_.timer().afterDelay(0 * kj::SECONDS).then([this] { TakeSome(); }));
  }

  Host& host_;
  std::deque<kj::Function<void()>> waiting_;
  uint64_t round_ = 0;
  absl::Time began_;
  int taken_ = 0;
  Tasks tasks_{host_.log(), "a new connection could not be taken"};
};

}  // namespace troupe
