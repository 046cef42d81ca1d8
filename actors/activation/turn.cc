#include "troupe/actors/activation/turn.h"

namespace troupe {

TurnFrame::TurnFrame(const ActorId& self, Id128 id, const CallChain& callers) : inbound(id) {
  chain.reserve(callers.size() + 1);
  chain = callers;
  chain.push_back({self, LinkOf(id)});
}

uint64_t TurnFrame::TakeOrdinal(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  const auto key = std::tie(callee, interface_id, method_id);
  // A run that makes many calls mostly makes them in a loop, to one method of one actor.
  if (ordinals.size() == 1 && ordinals.begin()->first == key) return ordinals.begin()->second++;
  return ordinals[key]++;
}

// `inbound` looks random, so a cheap sum is enough to keep the steps of different runs apart.
Id128 TurnFrame::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  const uint64_t ordinal = TakeOrdinal(callee, interface_id, method_id);
  return {inbound.hi + interface_id, inbound.lo + (uint64_t{method_id} << 48) + ordinal};
}

Id128 TurnFrame::TakeId(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  const uint64_t ordinal = TakeOrdinal(callee, interface_id, method_id);
  return DerivedId(inbound, callee, interface_id, method_id, ordinal);
}

}  // namespace troupe
