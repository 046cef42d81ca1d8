// Calls with an idempotency key in a session of their client. The shard drops the answer of such a
// call as soon as a later call of the session says that the client has it (docs/channels.md C25).
//
// Pure. A gateway of the node, such as the HTTP port, or a client sets SendOptions::session, and
// the Router sends the call with the session as its sender.
#pragma once

#include <cstdint>

#include "troupe/actors/send_options.h"

namespace troupe {

struct CallHeader;

inline constexpr uint32_t kLevelOfSessions = 2;  // From this format level on, all nodes know them.
// A call is fewer numbers ahead of the oldest, which bounds the answers of a session in a shard.
inline constexpr uint64_t kSessionWindow = 1024;
// The high half of Sending::sender for a session. The shard mixes the caller's principal into the
// low half.
inline constexpr uint64_t kSessionSender = 0x73657373696f6e;

// Makes a call with an idempotency key a proxied one (proxied_call.h), whose sender is the session.
void ProxyForSession(const SessionCall& call, CallHeader& header);

}  // namespace troupe
