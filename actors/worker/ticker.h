// Ticker: calls the regular work of a worker every 10 ms, and less often while the worker is idle.
//
// Used on one event loop only. Each time that a sleeping thread wakes up, it uses some tens of
// microseconds of processor time, so an idle worker should sleep for as long as it can.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Ticker {
 public:
  static constexpr absl::Duration kTick = absl::Milliseconds(10);
  // The longest time between two ticks. Work that is due later than this needs no Wake().
  static constexpr absl::Duration kRestMax = absl::Milliseconds(100);
  // After Wake(), the ticker runs at its full rate (every kTick) for this many ticks, that is, for
  // one second. It does not consult `next_work` during that time. (A shard replica must still
  // report when its work is due, because each tick skips the replicas that are not due.)
  static constexpr int kTicksAwake = 100;

  // `tick` does the regular work. `late` says how much later than planned the tick comes.
  using Tick = std::function<void(absl::Time now, absl::Duration late)>;
  // `next_work` returns the time at which the next tick has something to do.
  using NextWork = std::function<absl::Time(absl::Time now)>;

  // `host` outlives the ticker. `tasks` gets the timers, and must be destroyed before the ticker.
  Ticker(Host& host, kj::TaskSet& tasks, Tick tick, NextWork next_work)
      : host_(host), tasks_(tasks), tick_(std::move(tick)), next_work_(std::move(next_work)) {}
  KJ_DISALLOW_COPY(Ticker);

  void Start() { Plan(host_.clock().Now(), kTick); }
  // Called when there may be new work. The next tick comes within kTick.
  void Wake() {
    if (std::exchange(awake_for_, kTicksAwake) == 0) EndRest();
  }
  bool resting() const { return awake_for_ == 0; }

 private:
  void Plan(absl::Time now, absl::Duration wait);
  void OnTimer();
  void EndRest();

  Host& host_;
  kj::TaskSet& tasks_;
  const Tick tick_;
  const NextWork next_work_;
  int awake_for_ = kTicksAwake;  // How many more ticks come at the full rate.
  absl::Time planned_;           // When the next tick should come.
  uint64_t timer_ = 0;           // Number of the newest timer. Older timers do nothing.
};

}  // namespace troupe
