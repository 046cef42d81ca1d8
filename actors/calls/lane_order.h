// LaneOrder: keeps the calls of each lane (one caller's calls to one actor) in order at one copy of
// a shard. After a refused call, all later calls of the lane are refused, too, until the caller
// sends all of them again, as the next attempt (docs/protocol.md P6.9).
//
// Does no I/O and reads no clock. Not thread-safe. The worker has already checked each call with
// RefusedLanes. LaneOrder is stricter in two cases: it also refuses calls of an attempt when a
// later attempt has begun, or when the copy has stopped serving and begun again since the start of
// the attempt. So LaneOrder must remember every lane, not only lanes with a refused call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

// How many lanes are remembered. If there are more, the lanes without a refused call are forgotten.
// If more than half of the lanes have a refused call, all lanes are forgotten. In this case, a call
// may run before an earlier call that was refused a moment ago.
inline constexpr size_t kLanesMax = 1 << 16;

class LaneOrder {
 public:
  // Call this when the copy begins to serve calls. If the copy has served a lane before, it refuses
  // the lane's calls until the caller sends all unanswered ones again, as a new attempt.
  void BeginAnew() { ++served_; }

  // Returns true if the call may run. Returns false if an earlier call of the lane was refused, and
  // the caller has not sent the lane's calls again since then, as the next attempt.
  bool MayRun(const CallLane& lane) {
    if (lanes_.size() >= kLanesMax) {
      absl::erase_if(lanes_, [](const auto& lane) { return lane.second.served != 0; });
      if (lanes_.size() > kLanesMax / 2) lanes_.clear();
    }
    auto [it, fresh] = lanes_.try_emplace({lane.origin, lane.number}, lane.attempt, served_);
    auto& state = it->second;
    if (!fresh && lane.attempt > state.attempt) state = {lane.attempt, served_};
    return lane.attempt == state.attempt && state.served == served_;
  }
  void Refuse(const CallLane& lane) {
    auto& state = lanes_[{lane.origin, lane.number}];
    if (lane.attempt >= state.attempt) state = {lane.attempt, 0};
  }

 private:
  struct LaneState {
    uint32_t attempt;
    // The value of served_ when the first call of `attempt` arrived, or 0 if a call of this attempt
    // was refused. served_ rises each time this copy of the shard starts serving calls, so an older
    // value shows that service was interrupted since.
    uint64_t served;
  };
  absl::flat_hash_map<std::pair<uint64_t, uint64_t>, LaneState> lanes_;  // Key: origin and number.
  uint64_t served_ = 0;  // How often the copy has begun to serve calls.
};

}  // namespace troupe
