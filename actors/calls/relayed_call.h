// Relay(): makes a Router send a call for a sender outside this process, which may retry the call
// through another node (docs/channels.md C7).
//
// Pure. Each such sender needs a lane of its own, in which the sequences rise.
#pragma once

#include "troupe/actors/calls/call.h"

namespace troupe {

// The Router counts its sendings in the bits below these, which last for months at full speed.
inline constexpr int kRelayShift = 44;
inline constexpr uint64_t kRelaysMax = 1'000'000;
static_assert(kRelaysMax < uint64_t{1} << (64 - kRelayShift));

struct RelayedCall {
  Id128 sender = {};
  // From 1 to kRelaysMax. A shard that has seen a sender's later relay refuses the earlier ones.
  uint64_t relay = 1;
  uint64_t sequence = 0;
  uint64_t first_open = 0;    // The sender retries no call with a lower sequence.
  bool may_have_run = false;  // It was given to an earlier relay.
};

inline void Relay(const RelayedCall& call, CallHeader& header) {
  header.sending = {call.sender, call.relay << kRelayShift, call.sequence, 1, 0, call.first_open};
  if (call.may_have_run) header.patience = wire::Patience::MAY_HAVE_RUN;
}

// `router` is the id of the Router that has the call.
inline bool IsRelayed(const CallHeader& header, const Id128& router) {
  return header.sending.sequence != 0 && header.sending.sender != router;
}

}  // namespace troupe
