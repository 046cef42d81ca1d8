// The example of docs/patterns/rate-limiter.md: a token bucket for each key.
#pragma once

#include <algorithm>

#include "patterns.troupe.h"

class RateLimiterActor final : public RateLimiter::Actor {
  static constexpr int kBurst = 3;                             // The size of the bucket.
  static constexpr absl::Duration kRefill = absl::Minutes(1);  // The time for one new token.

  Task<RateLimiter::AcquireReply> Acquire() override {
    const absl::Time now = context().Now();
    const absl::Time full_at = std::max(state_.full_at, now) + kRefill;
    const absl::Duration wait = full_at - now - kBurst * kRefill;
    if (wait > absl::ZeroDuration()) co_return {false, absl::Ceil(wait, absl::Seconds(1))};
    state_.full_at = full_at;
    co_return {true, absl::ZeroDuration()};
  }
};
