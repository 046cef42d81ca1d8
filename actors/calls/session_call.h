// SessionCall: the place of a call with an idempotency key in a session of its client. The shard
// drops the call's answer as soon as a later call of the session says that the client has it
// (docs/channels.md C25).
//
// Pure. A gateway of the node, such as the HTTP port, puts it into the options of the call. The
// Router takes it out, and sends the call with the session as its sender.
#pragma once

#include <cstdint>

#include "troupe/actors/send_options.h"

namespace troupe {

struct CallHeader;

inline constexpr uint32_t kLevelOfSessions = 2;  // From this format level on, all nodes know them.
// A call is fewer numbers ahead of the oldest, which bounds the answers of a session in a shard.
inline constexpr uint64_t kSessionWindow = 1024;
// The high half of Sending::sender for a session. A client of the cluster cannot pose as one,
// because nodes hash the ids that clients state (worker/client_identity.h).
inline constexpr uint64_t kSessionSender = 0x73657373696f6e;

struct SessionCall {
  uint64_t session = 0;  // A hash of the session's name. The shard binds it to the principal.
  uint64_t number = 0;   // From 1 on.
  uint64_t oldest = 0;   // The client retries no call with a lower number.
};

// `options` must have an idempotency key. Throws FAILED if its metadata has no room left.
void SetSessionCall(const SessionCall& call, SendOptions& options);
// Makes the call a proxied one (proxied_call.h), if its metadata is from SetSessionCall().
void ProxyIfOfSession(CallHeader& header);

}  // namespace troupe
