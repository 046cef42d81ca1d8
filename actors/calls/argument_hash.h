// ArgumentHash(): a hash of the method and the parameters of a call. By it, a shard notices
// if a step or a key comes again with other arguments (docs/channels.md C11, C19).
//
// Pure. It finds mistakes, and does not resist attacks. Source: the mixing step of Wang Yi, wyhash.
#pragma once

#include <cstdint>

#include "troupe/rpc/payload.h"

namespace troupe {

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params);

}  // namespace troupe
