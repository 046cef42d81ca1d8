#include "troupe/actors/calls/open_calls.h"

#include "absl/hash/hash.h"
#include "kj/debug.h"

namespace troupe {

OpenCalls::~OpenCalls() {
  for (Call* next = oldest(); next != nullptr;) {
    const std::unique_ptr<Call> call(std::exchange(next, next->later()));
    if (call->later_in_lane() != nullptr) continue;
    call->lane_->owner_->list_.Remove(*call->lane_);
    delete call->lane_;
  }
}

// The hash differs from run to run. That keeps strangers from choosing keys that collide, and does
// not disturb simulations, because nothing visits the lanes in the order of their hashes.
uint64_t OpenCalls::HashOfLane(const Owner& owner, const ActorId& actor) {
  return absl::HashOf(&owner, actor);
}

// A lane has no copy of its actor's name, but uses that of its first call. So an empty lane is
// never found, and a call that is added before DropIfEmpty() begins a new lane.
OpenCalls::Lane* OpenCalls::FindLane(const Owner& owner, const ActorId& actor,
                                     uint64_t hash) const {
  return by_hash_.Find(hash, [&](const Lane& lane) {
    return lane.owner_ == &owner && lane.first() != nullptr && lane.first()->header.actor == actor;
  });
}

OpenCalls::Lane& OpenCalls::LaneFor(Owner& owner, const ActorId& actor, Order order) {
  const uint64_t hash = hash_(owner, actor);
  if (order == Order::kInLane) {
    if (Lane* known = FindLane(owner, actor, hash)) return *known;
  }
  Lane& lane = *new Lane(owner, next_serial_, order);
  owner.list_.Append(lane);
  if (order == Order::kInLane) by_hash_.Insert(lane, hash);
  return lane;
}

OpenCalls::Call& OpenCalls::Add(Owner& owner, CallHeader&& header, Payload&& params, Order order) {
  Lane& lane = LaneFor(owner, header.actor, order);
  Call& call = *new Call(std::move(header), std::move(params), lane);
  by_serial_.Insert(call, next_serial_++);
  calls_.Append(call);
  params_bytes_ += call.params.size_bytes();
  lane.calls_.Append(call);
  ++lane.size_;
  if (lane.first_waiting_ == nullptr) lane.first_waiting_ = &call;
  return call;
}

void OpenCalls::MarkSent(Call& call, uint64_t number) {
  KJ_ASSERT(!call.in_flight() && number != 0);
  EndWaiting(call);
  by_number_.Insert(call, number);
  ++call.lane_->in_flight_;
}

void OpenCalls::MarkWaiting(Call& call) {
  KJ_ASSERT(call.in_flight());
  Lane& lane = *call.lane_;
  by_number_.Remove(call);
  --lane.in_flight_;
  if (lane.first_waiting_ == nullptr || call.serial() < lane.first_waiting_->serial())
    lane.first_waiting_ = &call;
}

// Keeps Lane::first_waiting() right when `call` stops waiting. Calls in flight can follow a waiting
// call, if that has been sent back before them.
void OpenCalls::EndWaiting(Call& call) {
  Call*& first = call.lane_->first_waiting_;
  if (first != &call) return;
  do first = first->later_in_lane();
  while (first != nullptr && first->in_flight());
}

std::unique_ptr<OpenCalls::Call> OpenCalls::Remove(Call& call) {
  Lane& lane = *call.lane_;
  if (call.in_flight()) {
    by_number_.Remove(call);
    --lane.in_flight_;
  } else {
    EndWaiting(call);
  }
  lane.calls_.Remove(call);
  --lane.size_;
  params_bytes_ -= call.params.size_bytes();
  calls_.Remove(call);
  by_serial_.Remove(call);
  return std::unique_ptr<Call>(&call);
}

void OpenCalls::DropIfEmpty(Lane& lane) {
  if (lane.size_ > 0) return;
  if (lane.order_ == Order::kInLane) by_hash_.Remove(lane);
  lane.owner_->list_.Remove(lane);
  delete &lane;
}

}  // namespace troupe
