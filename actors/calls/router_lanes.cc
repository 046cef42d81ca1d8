// Router, part three: sends the calls of each lane, that is, of one caller to one actor, in the
// order in which the caller made them. Sends calls again that did not run.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/router_lane.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kRetryPause = absl::Milliseconds(5);
// With many stalled lanes, the pause is longer, so that the attempts leave time for other work.
constexpr absl::Duration kRetryPausePerLane = absl::Microseconds(5);

}  // namespace

// Sends the next calls of a lane, that is, of one caller to one actor. Called whenever a call of
// the lane has ended.
void Router::GoOn(Lane& lane) {
  if (lane.stalled && lane.in_flight > 0) return;  // Wait for the calls in flight.
  Pump(lane);
}

void Router::Pump(Lane& lane) {
  if (std::exchange(lane.pumping, true)) return;
  KJ_DEFER(lane.pumping = false);
  if (!lane.rests_until) SendWaiting(lane);
  if (lane.stalled && lane.idle()) Stall(lane);
}

// Returns true if a call to a lost shard should wait instead of failing. It waits for up to a
// second, because a lost shard restarts automatically if none of its actor types has state (P3.21).
bool Router::MayBeginAnew(const Outgoing& call, Place place) const {
  if (place != Place::kLost || IsPoolKey(call.header.actor.key)) return false;
  return host_.clock().Now() - call.started < kBeginsAnew;
}

void Router::SendWaiting(Lane& lane) {
  while (!lane.waiting.empty() && lane.in_flight < kLaneWindow) {
    auto first = lane.waiting.begin();
    const auto& next = *first->second;
    const auto [place, node, why, shard] =
        next.header.local_epoch != 0 ? CallRoutes::Route{Place::kHere}
                                     : routes_.Find(next.header.actor, lane.node, next.attempts);
    const bool same_path = place == lane.place && node == lane.node;
    if (lane.in_flight > 0 && (lane.stalled || !same_path)) {
      lane.stalled = true;  // First wait for the answers of the old node.
      return;
    }
    if (place == Place::kNowhere || MayBeginAnew(next, place)) {
      first->second->trouble = why;
      return Stall(lane);
    }
    if (place == Place::kLost) {
      auto lost = kj::mv(first->second);
      lane.waiting.erase(first);
      const bool pooled = IsPoolKey(lost->header.actor.key);
      Complete(kj::mv(lost), pooled ? Unimplemented(why) : Overloaded(why, ErrorCode::kStateLost));
      continue;
    }
    if (shard) {
      // A shard that has begun anew does not know the call, nor the calls that its method has made.
      const uint64_t lineage = map()->shards[*shard].lineage;
      if (std::exchange(first->second->lineage, lineage) != lineage && next.may_have_run) {
        Complete(kj::mv(lane.waiting.extract(first).mapped()), StateLost(*shard, *map()));
        continue;
      }
      first->second->shard = shard;
    }
    lane.stalled = false;
    stalled_.erase(lane.number);
    lane.place = place;
    lane.node = node;
    auto call = kj::mv(first->second);
    lane.waiting.erase(first);
    Transmit(kj::mv(call), place, node);
    if (lane.stalled) return;  // The call did not run, and is in the queue again.
  }
}

// Called when a call was sent, but did not run. Puts the call back at its old place in the queue of
// its lane (the calls of one caller to one actor). The call is sent again when no other call of the
// lane is in flight.
void Router::Retract(kj::Own<Outgoing> call, std::string why) {
  auto& lane = *call->lane;
  call->number = 0;
  call->trouble = std::move(why);
  if (!call->fulfiller->isWaiting()) {  // Nobody waits for the answer any more.
    Complete(kj::mv(call), Disconnected("cancelled"));
  } else {
    lane.waiting[call->serial] = kj::mv(call);
  }
  Stall(lane);
}

void Router::Stall(Lane& lane) {
  lane.stalled = true;
  if (lane.in_flight > 0) return;
  if (lane.waiting.empty()) {  // There is no call to send again.
    lane.stalled = false;
    stalled_.erase(lane.number);
    return EndRest(lane);
  }
  if (lane.rests_until) return;
  stalled_[lane.number] = &lane;
  RetryLater();
}

// Expire() lets the lane go on.
void Router::Rest(Lane& lane, absl::Duration time) {
  if (lane.rests_until) return;
  lane.rests_until = host_.clock().Now() + time;
  resting_[{*lane.rests_until, lane.number}] = &lane;
}

void Router::EndRest(Lane& lane) {
  if (const auto until = std::exchange(lane.rests_until, std::nullopt))
    resting_.erase({*until, lane.number});
}

void Router::PumpStalled() {
  auto lanes = std::exchange(stalled_, {});
  for (auto& [number, lane] : lanes) {
    stalled_[number] = lane;  // Pump() removes the lane if it can send its calls.
    auto failure = kj::runCatchingExceptions([this, lane = lane] { Pump(*lane); });
    KJ_IF_MAYBE (e, failure) {  // Continue with the other lanes.
      host_.log().Error("calls could not be sent", {{"lane", number}, {"error", Words(*e)}});
    }
  }
}

// Schedules another attempt to send the calls of all stalled lanes. (A lane is one caller's calls
// to one actor.) The pause grows with `lanes`, the number of lanes in the previous attempt.
void Router::RetryLater(size_t lanes) {
  if (std::exchange(retrying_, true)) return;
  const absl::Duration pause = std::max(kRetryPause, lanes * kRetryPausePerLane);
  tasks_.add(host_.timer().afterDelay(ToKj(pause)).then([this] {
    const size_t tried = stalled_.size();
    {
      KJ_DEFER(retrying_ = false);
      if (tried > 0 && map()) surroundings_.NeedNewerMap(map()->version);
      PumpStalled();
    }
    if (tried > 0) RetryLater(tried);
  }));
}

}  // namespace troupe
