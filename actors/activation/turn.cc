#include "troupe/actors/activation/turn.h"

namespace troupe {

// `inbound` looks random, so a cheap sum is enough to keep the steps of different runs apart.
Id128 TurnFrame::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  uint64_t& ordinal = ordinals[{callee, interface_id, method_id}];
  return {inbound.hi + interface_id, inbound.lo + (uint64_t{method_id} << 48) + ordinal++};
}

Id128 TurnFrame::TakeId(const ActorId& callee, uint64_t interface_id, uint16_t method_id) {
  uint64_t& ordinal = ordinals[{callee, interface_id, method_id}];
  return DerivedId(inbound, callee, interface_id, method_id, ordinal++);
}

void TurnFrame::Identify(const ActorId& self, Id128 id, const CallChain& callers) {
  inbound = id;
  chain.reserve(callers.size() + 1);
  chain = callers;
  chain.push_back({self, LinkOf(id)});
}

}  // namespace troupe
