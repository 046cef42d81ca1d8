// The first half of the id under which a worker sends calls (Sending::sender). A worker calls for
// many principals, so none of them is charged for its open calls. No client can have such an id,
// because nodes hash those of clients (node/client_identity.h).
#pragma once

#include <cstdint>

namespace troupe {

inline constexpr uint64_t kWorkerSender = 0x776f726b6572;

}  // namespace troupe
