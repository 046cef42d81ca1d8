// Router: sends the calls of each lane in order, and again after a pause if they come back.
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/relayed_call.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kRetryPause = absl::Milliseconds(5);
// With many stalled lanes, the pause is longer, so that the attempts leave time for other work.
constexpr absl::Duration kRetryPausePerLane = absl::Microseconds(5);

}  // namespace

// Sends what may be sent. Destroys the lane if it has no calls left.
void Router::Pump(Lane& lane) {
  if (lane.pumping) return;  // A call to this node has ended at once.
  if (!lane.rests_until && (!lane.stalled || lane.sent.empty())) {
    lane.pumping = true;
    KJ_DEFER(lane.pumping = false);
    lane.stalled = false;
    while (!lane.stalled && !lane.waiting.empty() && lane.sent.size() < kLaneWindow) {
      if (!SendNext(lane)) Stall(lane);
    }
  }
  const bool idle = lane.sent.empty() && lane.waiting.empty();
  if (idle || !lane.stalled) stalled_.erase(lane.number);
  if (idle) lane.caller->lanes_.erase(lane.place);
}

// Returns false if the first waiting call must go on waiting.
bool Router::SendNext(Lane& lane) {
  using enum CallRoutes::Place;
  Outgoing& call = *lane.waiting.begin()->second;
  if (call.attempts > 0 && !call.fulfiller.waiting()) {
    Complete(call, Disconnected("cancelled"));
    return true;
  }
  const CallHeader& header = call.header;
  const auto [place, node, why, shard] =
      header.local_epoch != 0 ? CallRoutes::Route{.place = kHere, .shard = header.local_shard}
                              : routes_.Find(header.actor, lane.node, call.attempts);
  const Boot boot = place == kNode ? map()->FindNode(node)->boot : 0;
  if (!lane.sent.empty() && (boot != lane.boot || place > kNode)) return false;
  const bool pooled = IsPoolKey(header.actor.key);
  if (place == kNowhere ||
      (place == kLost && !pooled && host_.clock().Now() - call.started < kBeginsAnew)) {
    call.trouble = why;
    return false;
  }
  const uint64_t lineage = shard ? map()->shards[*shard].lineage : 0;
  if (place == kLost) {
    Complete(call, pooled ? Unimplemented(why) : Overloaded(why, ErrorCode::kStateLost));
  } else if (std::exchange(call.lineage, lineage) != lineage && call.may_have_run &&
             call.attempts > 0) {
    // A shard that has begun anew does not know the call, nor the calls that its method has made.
    Complete(call, StateLost(*shard, *map()));
  } else {
    call.shard = shard;
    lane.node = node;
    lane.boot = boot;
    Transmit(call, place == kNode ? links_.Find(node) : nullptr);
  }
  return true;
}

// A null `link` leads to this node.
void Router::Transmit(Outgoing& call, Link* link) {
  Lane& lane = *call.lane;
  Sending& sending = call.header.sending;
  const bool relayed = IsRelayed(call.header, id_);
  call.number = next_number_++;
  if (relayed) {
    constexpr uint64_t kOwnBits = (uint64_t{1} << kRelayShift) - 1;
    call.number = sending.number = (sending.number & ~kOwnBits) | (call.number & kOwnBits);
  }
  in_flight_[call.number] = &call;
  ++call.attempts;
  if (call.may_have_run) call.header.patience = wire::Patience::MAY_HAVE_RUN;
  if (relayed) {
    const Outgoing& oldest = lane.sent.empty() ? call : *lane.sent.begin()->second;
    sending.first_open = std::min(sending.first_open, oldest.header.sending.sequence);
    sending.previous = lane.sent.empty() ? 0 : lane.sent.rbegin()->second->header.sending.sequence;
  } else if (call.shard && IsOrdered(call.header)) {
    sending = {id_, call.number, call.serial, lane.number, 0, open_.begin()->first};
    for (auto at = lane.sent.rbegin(); at != lane.sent.rend() && sending.previous == 0; ++at)
      sending.previous = at->second->header.sending.sequence;
    for (auto& ended = unreported_[*call.shard];
         !ended.empty() && sending.ended.size() < kEndedCallsMax; ended.pop_back()) {
      if (ended.back() >= sending.first_open) sending.ended.push_back(ended.back());
    }
  }
  sending.lineage = call.lineage;
  lane.sent.insert(lane.sent.end(), lane.waiting.extract(lane.waiting.begin()));
  if (link == nullptr) {
    const auto answer = [this, number = call.number](CallOutcome&& outcome) {
      OnOutcome(number, std::move(outcome));
    };
    return surroundings_.DispatchHere(
        kj::heap<InboundCall>(call.header, call.params, call.deadline, answer));
  }
  SmallMessage message;
  EncodeCall(call.number, call.header, call.deadline - host_.clock().Recent(),
             message.initRoot<wire::CallFrame>());
  link->stream().Send(wire::KIND_CALL, message, call.params);
}

void Router::Stall(Lane& lane) {
  lane.stalled = true;
  stalled_[lane.number] = &lane;
  RetryLater(0);
}

// Returns how many lanes it has tried for which a newer map could help.
size_t Router::PumpStalled() {
  const absl::Time now = host_.clock().Now();
  size_t tried = 0;
  for (auto at = stalled_.begin(); at != stalled_.end();) {
    const auto [number, lane] = *at++;
    if (!lane->sent.empty() || lane->rests_until > now) continue;
    size_t admitted = std::exchange(lane->rests_until, std::nullopt) ? kLaneWindow : 0;
    tried += admitted == 0;
    for (auto call = lane->waiting.begin(); call != lane->waiting.end() && admitted-- > 0; ++call) {
      wire::Patience& patience = call->second->header.patience;
      if (patience != wire::Patience::FAIL_FAST) patience = wire::Patience::HAS_WAITED;
    }
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([this, lane = lane] { Pump(*lane); }))
      host_.log().Error("calls could not be sent", {{"lane", number}, {"error", Words(*e)}});
    at = stalled_.upper_bound(number);
  }
  return tried;
}

void Router::RetryLater(size_t lanes) {
  if (std::exchange(retrying_, true)) return;
  const absl::Duration pause = std::max(kRetryPause, lanes * kRetryPausePerLane);
  tasks_.add(host_.timer().afterDelay(ToKj(pause)).then([this] {
    const size_t stalled = stalled_.size();
    KJ_DEFER(retrying_ = false; if (stalled > 0) RetryLater(stalled));
    if (PumpStalled() > 0 && map()) surroundings_.NeedNewerMap(map()->version);
  }));
}

}  // namespace troupe
