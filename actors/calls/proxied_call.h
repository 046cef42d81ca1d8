// ProxiedCall: a call that a Router sends on behalf of a sender outside this process, such as a
// browser on a WebSocket. The sender numbers its calls itself, so that it can retry them through
// another node, and they still run once (docs/channels.md C7).
//
// Pure. Each such sender needs a lane of its own, in which the sequences of its calls rise.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"

namespace troupe {

// The number of a proxied sending has two parts. Its high bits are ProxiedCall::proxy. In the bits
// below kProxyShift, the Router counts its own sendings; these bits last for months at full speed.
inline constexpr int kProxyShift = 44;
inline constexpr uint64_t kProxyMax = 1'000'000;
static_assert(kProxyMax < uint64_t{1} << (64 - kProxyShift));

struct ProxiedCall {
  Id128 sender = {};
  // Counts the proxies that the sender has used, from 1 to kProxyMax. Once a shard has seen a call
  // from the sender's new proxy, it sends back all that still comes from the earlier ones.
  uint64_t proxy = 1;
  uint64_t sequence = 0;
  uint64_t first_open = 0;    // The sender retries no call with a lower sequence.
  bool may_have_run = false;  // True if the sender has given the call to an earlier proxy.
};

// Makes `header` that of a proxied call. Use it before you pass the header to the Router.
inline void SetProxied(const ProxiedCall& call, CallHeader& header) {
  header.sending = {.sender = call.sender,
                    .number = call.proxy << kProxyShift,
                    .sequence = call.sequence,
                    .lane = 1,
                    .first_open = call.first_open};
  if (call.may_have_run) header.patience = wire::Patience::MAY_HAVE_RUN;
}

// `router` is the sender id that the call's Router uses for its own calls.
inline bool IsProxied(const CallHeader& header, const Id128& router) {
  return header.sending.sequence != 0 && header.sending.sender != router;
}

}  // namespace troupe
