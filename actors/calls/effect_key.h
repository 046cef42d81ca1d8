// EffectKey: marks a call as an effect of a client's call with an idempotency key, whose actor is
// only in memory (docs/channels.md C23). If that actor's shard is lost, the client's retry runs the
// method again. Its effects then have the same ids, by which a durable callee recognizes them.
//
// A plain value of three bytes, which are sent and stored as they are.
#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

class EffectKey {
 public:
  constexpr EffectKey() = default;  // Marks nothing.
  // `lineage` is that of the shard which has the idempotency key, and keeps it for `ttl`.
  EffectKey(uint64_t lineage, absl::Duration ttl) : stamp_(lineage % kLineages) {
    const int64_t minutes =
        std::clamp<int64_t>(absl::ToInt64Minutes(absl::Ceil(ttl, absl::Minutes(1))), 1, UINT16_MAX);
    minutes_[0] = static_cast<uint8_t>(minutes);
    minutes_[1] = static_cast<uint8_t>(minutes >> 8);
  }

  explicit operator bool() const { return (minutes_[0] | minutes_[1]) != 0; }
  absl::Duration ttl() const { return absl::Minutes(minutes_[0] | minutes_[1] << 8); }
  // The low bits of the lineage. They tell a retry after a loss from a new use of an expired key.
  uint8_t lineage() const { return stamp_ % kLineages; }
  // Returns the mark for a one-way call. It ends after seven of them in a row, or an actor that
  // tells itself to go on would pass it on for ever.
  EffectKey ForOneWayCall() const {
    if (stamp_ + kLineages > UINT8_MAX) return {};
    EffectKey next = *this;
    next.stamp_ += kLineages;
    return next;
  }

 private:
  static constexpr uint8_t kLineages = 32;

  uint8_t stamp_ = 0;  // lineage(), plus kLineages for each one-way call on the way.
  uint8_t minutes_[2] = {};
};

}  // namespace troupe
